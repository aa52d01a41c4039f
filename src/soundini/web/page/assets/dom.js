// Make elements and texts. Nothing is parsed as HTML, so names of files cannot inject scripts.
const WORDS = JSON.parse(document.getElementById("words")?.textContent ?? "{}");
export const language = document.documentElement.lang;

export const text = (key, values = {}) =>
  (WORDS[key] ?? key).replace(/\{(\w+)\}/g, (hole, name) => (name in values ? values[name] : hole));
export const textOr = (key, other) => WORDS[key] ?? other;

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, any>} attributes
 * @param {any[]} children
 */
export const make = (tag, attributes = {}, ...children) => {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (name === "value" || typeof value === "boolean") element[name] = value;
    else if (value !== null && value !== undefined) element.setAttribute(name, value);
  }
  element.append(...children.filter((child) => child !== null && child !== undefined && child !== ""));
  return element;
};

const SVG = "http://www.w3.org/2000/svg";
export const draw = (tag, attributes, ...children) => {
  const element = document.createElementNS(SVG, tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
};
export const icon = (path) =>
  draw("svg", { viewBox: "0 0 24 24", class: "icon", "aria-hidden": "true" }, draw("path", { d: path }));

export const makeButton = (attributes, ...children) => make("button", { type: "button", ...attributes }, ...children);
// Return a button that shows only an icon, and is named by the text of a key.
export const makeTool = (key, path, attributes = {}) =>
  makeButton({ class: "tool", title: text(key), "aria-label": text(key), ...attributes }, icon(path));

// Return the children of an element, all of which `make` has made.
export const childrenOf = (element) => /** @type {HTMLElement[]} */ ([...element.children]);
export const targetOf = ({ target }) => /** @type {HTMLElement} */ (target);
export const penOf = (canvas, options = {}) =>
  /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d", options));
// The second click of a double click would do the same again, or hit what has moved under the pointer.
export const isFirstClick = ({ detail }) => detail < 2;

export const makeProgress = () => make("progress", { max: 1, "aria-label": text("result.progress") });

export const ICONS = {
  video: "M3 6h12v12H3zM15 10l6-3v10l-6-3",
  sound: "M4 10v4M8 7v10M12 4v16M16 8v8M20 10v4",
  speaker: "M4 9h4l5-4v14l-5-4H4zM16 9a4 4 0 0 1 0 6M18.500 6a8 8 0 0 1 0 12",
  muted: "M4 9h4l5-4v14l-5-4H4zM16 9l5 6M21 9l-5 6",
  play: "M8 5v14l11-7z",
  pause: "M8 5v14M16 5v14",
  undo: "M9 14 4 9l5-5M4 9h10a6 6 0 0 1 0 12h-3",
  redo: "M15 14l5-5-5-5M20 9H10a6 6 0 0 0 0 12h3",
  world: "M3 5h18v14H3zM3 14l4-4 3 3M15 13h6M12.500 10.500a1.500 1.500 0 1 0 0-3 1.500 1.500 0 0 0 0 3zM12.500 12v5",
  zoom: "M10.500 17a6.500 6.500 0 1 0 0-13 6.500 6.500 0 0 0 0 13zM15.500 15.500 21 21M10.500 8v5M8 10.500h5",
  bell: "M6 17h12l-1.500-3v-4a4.500 4.500 0 0 0-9 0v4zM10 20h4",
  share: "M12 15V4M8 7l4-4 4 4M6 12v8h12v-8",
  clear: "M5 7h14M10 7V4h4v3M7 7l1 13h8l1-13",
  brush: "M4 20c3 0 4-1.5 4-3.5a2.5 2.5 0 0 0-5 0C3 18 2.5 19 2 19.5 2.6 19.8 3.3 20 4 20zM9 14 19 3l2 2-10 11z",
  eraser: "M9 20 3 14 13 4l7 7-9 9zM6.5 10.5l7 7M9 20h11",
  box: "M4 6h16v12H4z",
  ellipse: "M12 6c5 0 9 2.7 9 6s-4 6-9 6-9-2.7-9-6 4-6 9-6z",
  choose: "M6 3l13 9-6 1.500-3 6z",
  download: "M12 4v11M7 11l5 5 5-5M5 20h14",
  recipe: "M6 3h9l4 4v14H6zM14 3v5h5M9 13h7M9 17h7",
  rename: "M4 20h4L19 9l-4-4L4 16zM13 7l4 4",
  record: "M12 4a3 3 0 0 1 3 3v5a3 3 0 0 1-6 0V7a3 3 0 0 1 3-3zM6 12a6 6 0 0 0 12 0M12 18v3",
  loop: "M17 3l3 3-3 3M4 11V9a3 3 0 0 1 3-3h13M7 21l-3-3 3-3M20 13v2a3 3 0 0 1-3 3H4",
  close: "M6 6l12 12M18 6 6 18",
  compare: "M4 5h16v14H4zM12 2v20M4 15l4-4 4 4",
  add: "M12 5v14M5 12h14",
  back: "M19 12H5M11 6l-6 6 6 6",
  full: "M4 9V4h5M15 4h5v5M20 15v5h-5M9 20H4v-5",
};

// Capitalise a message, unless it begins with the name of a file or a setting.
export const sentence = (words) => (/^[a-z]+[ ,]/.test(words) ? words[0].toUpperCase() + words.slice(1) : words);

export const clock = new Intl.DateTimeFormat(language, {
  hour: "2-digit",
  minute: "2-digit",
  day: "numeric",
  month: "short",
});
export const brief = (value) => value.toFixed(value > 0 && value < 0.1 ? 2 : 1);
export const seconds = (value) => `${brief(value)} ${text("unit.seconds")}`;
export const duration = (value) =>
  value < 90
    ? text("about.seconds", { count: Math.max(1, Math.round(value)) })
    : text("about.minutes", { count: Math.round(value / 60) });
// Return what `valueOf` gave when this tab was left or reloaded, or null.
export const overReload = (key, valueOf) => {
  const value = JSON.parse(sessionStorage.getItem(key) ?? "null");
  sessionStorage.removeItem(key); // a copy of the tab must not get it too
  addEventListener("pagehide", () => sessionStorage.setItem(key, JSON.stringify(valueOf())));
  return value;
};
export const debounce = (work, wait) => {
  let timer = 0;
  return (...given) => {
    clearTimeout(timer);
    timer = setTimeout(() => work(...given), wait);
  };
};
