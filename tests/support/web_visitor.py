"""Somebody who edits a video on the page: with a mouse, a keyboard, and no idea of what lies behind it."""

import json
import re
import time
from base64 import b64encode
from pathlib import Path

from soundini.web.picture_sheet import SHEET

LONG = 120_000
"""Milliseconds that an edit may take on a busy machine."""
PLAYABLE = """[...document.querySelectorAll('.screen video')].length === 2
    && [...document.querySelectorAll('.screen video')].every(v => v.readyState >= 2 && v.error === null)"""

STROKE = ((0.4, 0.5), (0.5, 0.55), (0.6, 0.5))
BEYOND = """() => [...document.querySelectorAll("#page *")].filter(e => e.getBoundingClientRect().right > innerWidth + 1
    && e.checkVisibility() && !e.closest(".bar-body, .tiles, .guess-chips")).map(e => e.outerHTML.slice(0, 100))"""

DRAFT = "(JSON.parse(sessionStorage.getItem('soundini-draft')) ?? {})"
PLAYS = "!document.querySelector('.stage .source').paused"
SCREENS = {
    "desktop": {"viewport": {"width": 1440, "height": 900}},
    "phone": {
        **{"viewport": {"width": 390, "height": 844}, "color_scheme": "dark"},
        **{"has_touch": True, "is_mobile": True},
    },
}
TINY = (
    *("sampling.steps=2", "region.size=32", "sampling.coarse=0", "guidance.augment.views=1"),
    *("window.rate=4", "window.frames=3"),
)
SHADED = """(shade => shade.checkVisibility() && shade.toDataURL() !== Object.assign(document.createElement("canvas"),
    { width: shade.width, height: shade.height }).toDataURL())(document.querySelector(".mask-shade"))"""
"""Whether a region is outlined on the picture."""
NO_THUMBNAILS = "IntersectionObserver.prototype.observe = () => {};"
NO_EXAMPLES = """{ const send = fetch;
    window.fetch = (address, ...more) => /examples$/.test(address)
        ? Promise.resolve(Response.json([])) : send(address, ...more); }"""
"""Drawing and playing these takes longer than most tests."""
OTHER_EXAMPLES = re.compile(r"/examples/(?!fire|paper)\w+/picture\.jpg")
"""These examples get any image, because each would need a clip of its own."""
NO_TORCH = """{ const send = fetch;
    window.fetch = (address, ...more) => /generates$/.test(address)
        ? Promise.resolve(Response.json(false)) : send(address, ...more); }"""


class Visitor:
    """A browser of their own at the page; what goes wrong there is kept, and clicks are counted.

    Args:
        browser: Playwright's.
        address: of the server.
        has_torch: whether the page is that of the complete installation.
        options: of the browser's context, such as ``viewport`` or ``locale``.
    """

    def __init__(
        self,
        browser,
        address: str,
        *,
        has_examples=False,
        has_thumbnails=False,
        has_torch=False,
        **options,
    ) -> None:
        options.setdefault("locale", "en-US")
        options.setdefault("reduced_motion", "no-preference" if has_examples else "reduce")
        self.context = browser.new_context(accept_downloads=True, **options)
        self.context.add_init_script(
            NO_EXAMPLES * (not has_examples)
            + NO_THUMBNAILS * (not has_thumbnails)
            + NO_TORCH * (not has_torch)
        )
        if has_examples:
            self.context.route(OTHER_EXAMPLES, lambda route: route.fulfill(path=SHEET))
        self.has_touch = options.get("has_touch", False)
        self.address = address
        self.trouble: list[str] = []
        self.uncaught: list[str] = []
        self.clicks = 0
        self.page = self.tab()

    def tab(self):
        """Another tab of the same browser."""
        page = self.context.new_page()
        page.set_default_timeout(60_000)
        page.on("console", self._said)
        page.on("pageerror", lambda error: self.uncaught.append(error.stack or str(error)))
        page.on("dialog", self._alerted)
        page.on(
            "filechooser", lambda _: None
        )  # the browser hands choosers over from now on, not from some time after a click
        return page

    def _said(self, message) -> None:
        """Keep warnings and errors. A request to another host is one, because the page's policy forbids it."""
        if "status of 500" in message.text:
            self.uncaught.append(message.location["url"])
        if message.type in ("error", "warning"):
            self.trouble.append(f"{message.text} {message.location['url']}")

    def _alerted(self, dialog) -> None:
        self.trouble.append(f"a dialog: {dialog.message}")
        dialog.dismiss()

    def open(self, path: str = "") -> Visitor:
        self.page.goto(self.address + path)
        self.page.locator(".side").wait_for(state="attached")
        return self

    def until(self, expression: str, timeout: float = LONG) -> None:
        """Wait until an expression is true. The page's policy forbids Playwright's own way, which evaluates text."""
        loop = f"""async () => {{
            for (const end = performance.now() + {timeout}; performance.now() < end; ) {{
                if (await ({expression})) return true;
                await new Promise(go => setTimeout(go, 40)); }} }}"""
        if not self.page.evaluate(loop):
            raise AssertionError(f"never true: {expression}, with {self.page.evaluate(DRAFT)}")

    def click(self, name: str, within: str = "body") -> None:
        button = self.page.locator(within).get_by_role("button", name=name, exact=True)
        button.locator("visible=true").first.click()
        self.clicks += 1

    def save(self, kind: str) -> None:
        """Ask for a download: ``film``, ``mov``, ``webm`` or ``picture``."""
        if kind == "film":
            self.page.locator(".save").click()
            self.clicks += 1
            return
        self.page.locator(".menu summary").click()
        self.page.locator(f".menu-items [data-kind={kind}]").click()
        self.clicks += 2

    def generate(self) -> None:
        """Press Generate, and pause once its film plays."""
        self.page.locator(".generate").click()
        self.clicks += 1
        self.page.get_by_text("What plays is what you download").wait_for(timeout=LONG)
        self.until(PLAYS)
        self.page.get_by_role("button", name="Pause").click()

    def jobs(self) -> list[dict]:
        return self.page.evaluate("fetch('/api/v1/jobs').then(jobs => jobs.json())")

    def drawn(self) -> None:
        """Wait until the edit of the frame where one stands is drawn."""
        self.page.locator(".stage:not(.is-stale) .edited:not([hidden])").wait_for()

    def choose_where(self) -> None:
        """Show the tools that choose a region."""
        button = self.page.get_by_role("button", name="Choose an object")
        if button.get_attribute("aria-pressed") == "false":
            button.click()
            self.page.locator(".regions .asking").wait_for()  # it moves the picture

    def pick(self, value: str, kind: str = "effects") -> None:
        """Choose one of the ``effects``, ``materials`` or ``pictures`` in the picker, which is opened if it is not."""
        if not self.page.locator(".picker").is_visible():
            self.page.locator(".card").click()
            self.clicks += 1
        self.page.locator(f".picker .tile[data-kind={kind}][value='{value}']").click()
        self.clicks += 1

    def take(self, effect: str) -> None:
        """Choose an effect for a bar without a recording, and pause once it plays."""
        self.pick(effect)
        self.until(f"{DRAFT}.heardAs === '{effect}'")
        self.click("Pause")

    def go_to(self, frame: int) -> None:
        head = self.page.get_by_label("Frame", exact=True)
        head.fill(str(frame))
        head.blur()

    def settled(self) -> None:
        """Wait until the server has said where the handle and the markers are."""
        self.until("document.querySelector('.mark-tools').ariaBusy === 'false'")

    def tap(self, x: float, y: float) -> None:
        """Click or tap the picture, at shares of its sides."""
        stage = self.page.locator(".stage")
        box = stage.bounding_box()
        place = {"x": x * box["width"], "y": y * box["height"]}
        (stage.tap if self.has_touch else stage.click)(position=place)

    def drag(self, selector: str, right: float, down: float = 0, at: float = 0.5) -> None:
        """Pull an element by so many pixels, with the mouse or a finger, from a share of its width."""
        page = self.page
        element = page.locator(selector).first
        element.scroll_into_view_if_needed()
        box = element.bounding_box()
        x, y = box["x"] + at * box["width"], box["y"] + box["height"] / 2
        if not self.has_touch:
            page.mouse.move(x, y)
            page.mouse.down()
            page.mouse.move(x + right, y + down, steps=2)
            page.mouse.up()
            return
        browser = self.context.new_cdp_session(page)
        for kind, share in (("touchStart", 0), ("touchMove", 0.5), *[("touchMove", 1)] * 2):
            points = [{"x": x + share * right, "y": y + share * down}]
            browser.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": points})
            page.wait_for_timeout(
                60
            )  # a finger that is still moving flings, and the next tap only stops that
        browser.send("Input.dispatchTouchEvent", {"type": "touchEnd", "touchPoints": []})

    def choose(self, kind: str, path: Path) -> None:
        """Click where a file is chosen, and choose one."""
        place = {
            "video": ".drop-here, .pill[data-kind=video] .pill-main",
            "recipe": ".top nav .link",
        }
        selector = place.get(kind, f".pill[data-kind={kind}] .pill-main")
        with self.page.expect_file_chooser() as chooser:
            self.page.locator(selector).locator("visible=true").first.click()
        chooser.value.set_files(path)
        self.clicks += 1

    def drop(self, *paths: Path, onto: str = ".side") -> None:
        """Drop files at once, by default on the empty part of the page."""
        kinds = {
            ".wav": "audio/wav",
            ".mp4": "video/mp4",
            ".png": "image/png",
            ".jpg": "image/jpeg",
        }
        dropped = self.page.evaluate_handle(
            """files => { const data = new DataTransfer();
                for (const [bytes, name, type] of files)
                    data.items.add(new File([Uint8Array.from(atob(bytes), c => c.charCodeAt())], name, { type }));
                return data; }""",
            [
                [b64encode(path.read_bytes()).decode(), path.name, kinds.get(path.suffix, "")]
                for path in paths
            ],
        )
        self.page.locator(onto).dispatch_event("drop", {"dataTransfer": dropped})

    def drop_mask(self, path: Path) -> None:
        self.drop(path)
        self.click("Use it as a mask")

    def bring(self, media: tuple[Path, Path]) -> Visitor:
        """Choose a video and a sound, and wait until both are there."""
        self.choose("video", media[0])
        self.frame(0)
        self.choose("sound", media[1])
        self.heard()
        return self

    def frame(self, number: int) -> None:
        """Wait until a frame of the video is shown, to the pixel."""
        self.page.locator(f".stage img[alt='Frame {number} of the video']").wait_for()

    def heard(self) -> None:
        """Wait until what is heard is drawn."""
        self.page.locator(".is-open .wave .peaks").wait_for(state="attached")

    def set(self, *settings: str) -> Visitor:
        """Write settings of the recipe."""
        field = self.more("textarea")
        field.fill("\n".join(settings))
        field.blur()
        return self

    def offer_example(self, form: dict) -> None:
        """Let the first view offer the example ``fire`` with a form, from the next visit on."""
        self.page.add_init_script(NO_EXAMPLES.replace("json([])", "json([{ name: 'fire' }])"))
        self.page.route("**/examples/fire/*", lambda route: route.fulfill(path=SHEET))
        self.page.route("**/examples/fire", lambda route: route.fulfill(json=form))

    def leave(self, draft: dict) -> Visitor:
        """Leave the page, and store a draft for the next visit. An open page could overwrite it, or still ask for its own."""
        self.page.goto(f"{self.address}page/0/icon.svg")
        store = "draft => sessionStorage.setItem('soundini-draft', draft)"
        self.page.evaluate(store, json.dumps(draft))
        return self

    def trim(self, **fields: object) -> None:
        """Open the project as an earlier release stored it: with a ``start`` or an ``end``, in seconds."""
        self.leave(self.page.evaluate(DRAFT) | fields).open()
        self.page.get_by_role("button", name="Use the whole clip").wait_for()

    def more(self, selector: str):
        """A field among the settings, which are unfolded first."""
        folded = self.page.locator(".how > .more")
        if folded.get_attribute("open") is None:
            folded.locator("summary").first.click()
        return folded.locator(selector)

    def paint(self, *points: tuple[float, float], tool: str = "Brush") -> Visitor:
        """One stroke with the mouse, through points in shares of the frame."""
        self.choose_where()
        self.page.get_by_role("button", name=tool).click()
        canvas = self.page.locator(".stage .above")
        canvas.scroll_into_view_if_needed()
        box = canvas.bounding_box()
        places = [(box["x"] + x * box["width"], box["y"] + y * box["height"]) for x, y in points]
        self.page.mouse.move(*places[0])
        self.page.mouse.down()
        for place in places[1:]:
            self.page.mouse.move(*place, steps=3)
        self.page.mouse.up()
        return self

    def painted(self, *points: tuple[float, float]) -> list[int]:
        """How opaque the mask is at points in shares of the frame, 0 to 255."""
        self.page.locator(".stage .mask").wait_for(state="attached")
        return self.page.evaluate(
            """points => { const mask = document.querySelector(".stage .mask"), { width, height } = mask;
                const pen = Object.assign(document.createElement("canvas"), { width, height })
                    .getContext("2d", { willReadFrequently: true });
                pen.drawImage(mask, 0, 0);
                return points.map(([x, y]) =>
                    pen.getImageData(Math.round(x * width), Math.round(y * height), 1, 1).data[3]); }""",
            [list(point) for point in points],
        )

    def until_painted(self, point: tuple[float, float], level: int = 255) -> None:
        """Wait until a point is inside the mask that is shown, or with the level 0 outside."""
        end = time.monotonic() + LONG / 1000
        while self.painted(point) != [level]:
            if time.monotonic() > end:
                raise AssertionError(f"never painted: {point}")
            self.page.wait_for_timeout(50)

    def state(self, word: str, timeout: float = 3 * LONG) -> None:
        """Wait until the newest edit is in a state."""
        self.page.locator(f".job:first-child[data-state={word}]").wait_for(timeout=timeout)

    def steps_done(self) -> None:
        """Wait until the running edit reports its progress."""
        self.page.locator(".making progress[value]").wait_for(timeout=LONG)

    def players(self, timeout: float = LONG) -> None:
        """Open the newest edit once it is done, and wait until source and edit can be played."""
        self.state("done", timeout)
        self.page.locator(".job-open").first.click()
        failed = self.page.locator(".rest .problem")
        self.page.locator(".screen .of-edit").or_(failed).first.wait_for(timeout=timeout)
        assert not failed.count(), failed.inner_text()
        self.until(PLAYABLE)

    def download(self, name: str, path: Path):
        """Click a link that saves a file: the name that it has."""
        with self.page.expect_download() as download:
            self.page.get_by_role("link", name=name, exact=True).click()
        self.clicks += 1
        download.value.save_as(path)
        return download.value.suggested_filename

    def faults(self, axe: str) -> list[str]:
        """All that axe-core finds, whatever its impact."""
        if not self.page.evaluate("'axe' in window"):
            self.page.evaluate(axe)
        found = self.page.evaluate(
            "axe.run({resultTypes: ['violations']}).then(all => all.violations)"
        )
        return [
            f"{fault['id']}: {node['html'][:200]}" for fault in found for node in fault["nodes"]
        ]

    def in_sight(self, selector: str) -> bool:
        """Whether something lies wholly within the viewport."""
        box = self.page.locator(selector).bounding_box()
        size = self.page.viewport_size
        return (
            box is not None
            and box["x"] >= 0
            and box["y"] >= 0
            and box["x"] + box["width"] <= size["width"] + 0.5
            and box["y"] + box["height"] <= size["height"] + 0.5
        )
