"""Whatever somebody does in whatever order, no error comes, and the card says what the draft holds."""

import random

import pytest

import media_factory as make
from soundini.media.synthetic.sounds import shower
from thinning import extra
from web_visitor import DRAFT, LONG, SCREENS, STROKE

CHOICES = ("fire", "effects"), ("rain", "effects"), ("sea", "effects"), ("gold", "materials")
IS_IDLE = """import(document.querySelector("script[type=module]").src.replace("main", "uploads"))
    .then(({ isUnderway }) => !isUnderway())"""
SHOWN = f"""(() => {{ const words = place => document.querySelector(place).textContent;
    return [{DRAFT}, {{ card: document.querySelector(".card").checkVisibility() && words(".card b"),
        video: words(".pill[data-kind=video] .pill-name"), sound: words(".pill[data-kind=sound] .pill-name"),
        bars: document.querySelectorAll(".lane").length, notice: words(".notice") }}]; }})()"""


class Wanderer:
    """Somebody who presses what is there to press."""

    def __init__(self, visitor, files, seed):
        self.visitor, self.page, self.files = visitor, visitor.page, files
        self.random = random.Random(seed)

    def press(self, selector):
        """Click a random visible match of a selector, if there is one. Do not wait, since toasts vanish by themselves."""
        shown = self.page.locator(selector).locator("visible=true")
        shown.evaluate_all("(all, n) => all[n % all.length]?.click()", self.random.randrange(9))

    def point(self, tool, *places):
        """Choose a painting tool, and drag it through some points of the picture, given as shares of its sides."""
        self.press("button[aria-pressed=false]:has-text('Choose an object')")
        self.press(f".regions [aria-label={tool}]")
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

    def answer(self):
        self.press(".notice button, .toast button")

    def pick(self):
        self.press(".card")
        self.choose_tile()

    def choose_tile(self):
        value, kind = self.random.choice(CHOICES)
        self.press(f".picker .tile[data-kind={kind}][value={value}]")

    def add_bar(self):
        self.press(".editing .add:enabled")
        self.choose_tile()

    def drop_bar(self):
        self.press(".editing .tool")

    def protect(self):
        self.point(self.random.choice(["Brush", "Eraser"]), *STROKE)
        self.press(".regions .tools > .small:last-child")

    def click_a_thing(self):
        self.point("Pointer", (self.random.uniform(0.3, 0.7), self.random.uniform(0.4, 0.9)))
        self.page.locator(".stage.is-looking").wait_for(state="detached")
        self.press(".fates button")
        self.page.keyboard.press("Escape")

    def play(self):
        self.page.keyboard.press(self.random.choice(["k", "l", "j", "i", "o"]))

    def download(self):
        self.press(".save")

    def delete(self):
        self.press(".job-tools .tool:last-child")

    def restore(self):
        self.page.locator(".bin").evaluate("bin => bin.open = true")
        self.press(".bin li button, .drafts .job-open")

    def undo(self):
        self.page.keyboard.press("Control+z")

    def redo(self):
        self.page.keyboard.press("Control+y")

    def start_over(self):
        self.press(".top nav .link:last-child")

    def reload(self):
        self.visitor.open()

    def step(self):
        often = [self.drop, self.pick, self.undo, self.answer] * 2
        files = [self.choose, self.download, self.delete, self.restore, self.reload]
        edits = [self.add_bar, self.drop_bar, self.protect, self.click_a_thing, self.play]
        work = self.random.choice([*often, *files, *edits, self.redo, self.start_over])
        work()
        self.press(".result-panel > .link")  # the way back from an edit that was opened
        self.visitor.until(IS_IDLE)
        return work.__name__


def check(draft, shown):
    assert "went wrong" not in shown["notice"]
    assert (shown["card"] is not False) == bool(draft.get("video"))
    assert shown["sound"] == (draft.get("sound") or {"label": "Add a sound"})["label"]
    if draft.get("video"):
        assert shown["video"] == draft["video"]["label"]
        assert shown["bars"] == 1 + len(draft["others"])
        assert 0 <= draft["row"] <= len(draft["others"])
        if draft["sound"] and (chosen := draft["description"] or draft["heardAs"]):
            assert chosen in shown["card"]


@pytest.mark.parametrize(("seed", "steps"), [(0, 25), *(extra(seed, 200) for seed in range(6))])
def test_random_steps(visit, media, tmp_path, seed, steps):
    visitor = visit(**SCREENS["desktop"]).bring(media)
    with visitor.page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    download.value.save_as(tmp_path / "export.mp4")
    files = [
        *media,
        tmp_path / "export.mp4",
        make.write_video(tmp_path / "upright.mp4", [make.field()[:, :54]] * 8, fps=8),
        make.write_sound(tmp_path / "rain.wav", shower(1.0).samples, 44_100),
        make.write_image(tmp_path / "photo.png", make.field()),
        make.write_image(tmp_path / "mask.png", make.disc_mask((120, 160))),
    ]
    wanderer, taken = Wanderer(visitor, files, seed), []
    for _ in range(steps):
        try:
            taken.append(wanderer.step())
            assert visitor.uncaught == []
            check(*visitor.page.evaluate(SHOWN))
        except Exception as error:
            error.add_note(f"after step {len(taken)}: {taken[-12:]}")
            raise
