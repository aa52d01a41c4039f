"""Whatever somebody does in whatever order, no error comes, and the card says what the draft holds."""

import json
import random

import pytest

import media_factory as make
import paper_factory
from soundini.media.synthetic.sounds import shower
from thinning import extra
from web_visitor import DRAFT, LONG, SCREENS, STROKE, TINY

CHOICES = ("fire", "effects"), ("rain", "effects"), ("sea", "effects"), ("gold", "materials")
IS_IDLE = """import(document.querySelector("script[type=module]").src.replace("main", "uploads"))
    .then(({ isUnderway }) => !isUnderway())"""
SHOWN = f"""(() => {{ const words = place => document.querySelector(place).textContent;
    return [{DRAFT}, {{ card: document.querySelector(".card").checkVisibility() && words(".card b"),
        video: words(".pill[data-kind=video] .pill-name"), sound: words(".pill[data-kind=sound] .pill-name"),
        bars: document.querySelectorAll(".lane").length, notice: words(".notice") }}]; }})()"""


class Wanderer:
    """Somebody who presses what is there to press. On a tour, every button has to be there."""

    def __init__(self, visitor, files, seed):
        self.visitor, self.page, self.files = visitor, visitor.page, files
        self.random = random.Random(seed)
        self.is_on_tour = False

    def press(self, selector):
        """Click a random visible match of a selector, if there is one. Only a tour waits, since toasts vanish."""
        shown = self.page.locator(selector).locator("visible=true")
        if self.is_on_tour:
            shown.first.wait_for()
        shown.evaluate_all("(all, n) => all[n % all.length]?.click()", self.random.randrange(9))

    def use(self, tool):
        """Show the tools for regions, unless they are shown, and press one."""
        self.page.locator("button[aria-pressed=false]:has-text('Choose an object')").evaluate_all(
            "all => all.find(one => one.checkVisibility())?.click()"
        )
        self.press(f".regions {tool}:enabled")

    def point(self, tool, *places):
        """Choose a painting tool, and drag it through some points of the picture, given as shares of its sides."""
        self.use(f"[aria-label={tool}]")
        if box := self.page.locator(".stage").bounding_box():
            first, *others = (
                (box["x"] + x * box["width"], box["y"] + y * box["height"]) for x, y in places
            )
            self.page.mouse.move(*first)
            self.page.mouse.down()
            for place in others:
                self.page.mouse.move(*place)
            self.page.mouse.up()

    def drop(self):
        onto = self.random.choice([".side", ".pill[data-kind=video]", ".pill[data-kind=sound]"])
        self.visitor.drop(*self.random.sample(self.files, self.random.randint(1, 3)), onto=onto)

    def choose(self):
        chooser = self.page.locator(f"input[data-kind={self.random.choice(['video', 'sound'])}]")
        chooser.set_input_files(self.random.choice(self.files))

    def answer_notice(self):
        if self.is_on_tour:
            self.visitor.drop(self.files[-1])  # a picture is asked about
        self.press(".notice button")

    def answer_toast(self):
        self.press(".toast button")

    def generate(self):
        self.press(".generate")

    def open_take(self):
        self.press(".takes button")

    def put_settings_back(self):
        self.press(".job[data-state=done] .job-open")
        self.page.wait_for_timeout(800)  # a new button ignores clicks
        self.press(".result button:enabled:has-text('Put its settings back')")

    def take_example(self):
        self.press(".example:enabled")
        if self.is_on_tour:
            self.visitor.until(f"{DRAFT}.video")

    def pick(self):
        self.press(".card")
        self.choose_tile()

    def choose_tile(self):
        value, kind = CHOICES[0] if self.is_on_tour else self.random.choice(CHOICES)
        self.press(f".picker .tile[data-kind={kind}][value={value}]")

    def add_bar(self):
        self.press(".editing .add:enabled")
        self.choose_tile()

    def drop_bar(self):
        self.press(".editing .tool")

    def paint(self, tool="Brush"):
        self.point(tool, *STROKE)
        self.press(".regions .tools > .small:last-child")

    def erase(self):
        self.paint("Eraser")

    def follow_the_motion(self):
        self.use("button:has-text('Follow the motion')")

    def clear(self):
        self.use("[aria-label=Clear]")

    def whole_frame(self):
        self.press(".whole-frame")

    def click_a_thing(self):
        spot = self.random.uniform(0.3, 0.7), self.random.uniform(0.4, 0.9)
        self.point("Pointer", (0.75, 0.85) if self.is_on_tour else spot)
        self.page.locator(".stage.is-looking").wait_for(state="detached")
        self.press(".fates button")
        self.page.keyboard.press("Escape")

    def play(self):
        self.page.keyboard.press(self.random.choice(["k", "l", "j", "i", "o"]))

    def download(self):
        self.press(".save")

    def delete(self):
        self.press(".job-tools .tool:last-child:enabled")

    def restore(self):
        self.page.locator(".bin").evaluate("bin => bin.open = true")
        self.press(".bin li button")

    def open_draft(self):
        self.press(".drafts .job-open")

    def undo(self):
        self.page.keyboard.press("Control+z")

    def redo(self):
        self.page.keyboard.press("Control+y")

    def start_over(self):
        self.press(".top nav .link:last-child")

    def reload(self):
        self.visitor.open()

    def tour(self):
        """Return all actions, in an order in which each finds its buttons."""
        return [
            *(self.generate, self.open_take, self.pick, self.paint, self.follow_the_motion),
            *(self.clear, self.click_a_thing, self.whole_frame, self.erase, self.play),
            *(self.add_bar, self.drop_bar, self.put_settings_back, self.download, self.undo),
            *(self.redo, self.answer_notice, self.start_over, self.take_example, self.open_draft),
            *(self.delete, self.restore, self.reload, self.start_over, self.answer_toast),
            *(self.choose, self.drop),
        ]

    def walk(self, steps):
        """Yield the actions of the tour, and then random ones."""
        self.is_on_tour = True
        yield from self.tour()
        self.is_on_tour = False
        often = [self.drop, self.pick, self.undo]
        yield from self.random.choices([*self.tour(), *often], k=steps)

    def step(self, work):
        work()
        # The way back from an edit that was opened.
        self.page.locator(".result-panel > .link").evaluate("back => back.click()")
        self.visitor.until(IS_IDLE)


def as_tiny(route):
    form = route.request.post_data_json
    if any(sound["generate"] for sound in (form, *form["also"])):
        form["settings"] += TINY
    route.continue_(post_data=json.dumps(form))


def check(draft, shown):
    assert "went wrong" not in shown["notice"]
    assert (shown["card"] is not False) == bool(draft.get("video"))
    assert shown["sound"] == (draft.get("sound") or {"label": "Add a sound"})["label"]
    if draft.get("video"):
        assert shown["video"] == draft["video"]["label"]
        assert shown["bars"] == 1 + len(draft["others"])
        assert 0 <= draft["row"] <= len(draft["others"])
        is_instant = draft["sound"] and not draft["generate"]
        if is_instant and (chosen := draft["description"] or draft["heardAs"]):
            assert chosen in shown["card"]


@pytest.mark.parametrize(("seed", "steps"), [(0, 15), *(extra(seed, 200) for seed in range(6))])
def test_random_steps(visit, server, media, tmp_path, seed, steps):
    visitor = visit(has_torch=True, **SCREENS["desktop"])
    if visitor.page.evaluate("fetch('/api/v1/clip').then(x => x.json())")["state"] != "ready":
        paper_factory.import_tiny_clip(server.folder)
    visitor.page.route("**/api/v1/jobs?*", as_tiny)
    field = make.write_video(tmp_path / "field.mp4", [make.field()] * 6, fps=6)
    visitor.bring((field, media[1]))
    with visitor.page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    download.value.save_as(tmp_path / "export.mp4")
    visitor.offer_example(visitor.jobs()[0]["form"])
    visitor.open()
    files = [
        field,
        *media,
        tmp_path / "export.mp4",
        make.write_video(tmp_path / "upright.mp4", [make.field()[:, :54]] * 8, fps=8),
        make.write_sound(tmp_path / "rain.wav", shower(1.0).samples, 44_100),
        make.write_image(tmp_path / "photo.png", make.field()),
        make.write_image(tmp_path / "mask.png", make.disc_mask((120, 160))),
    ]
    wanderer, taken = Wanderer(visitor, files, seed), []
    for work in wanderer.walk(steps):
        try:
            taken.append(work.__name__)
            wanderer.step(work)
            assert visitor.uncaught == []
            check(*visitor.page.evaluate(SHOWN))
        except Exception as error:
            error.add_note(f"after step {len(taken)}: {taken[-12:]}")
            raise
