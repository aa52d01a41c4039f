"""Make the pictures of the paper's method: the README's film, a selection, unselected edits, and edits without each loss.

    python bench/pipeline_film.py MEDIA [--only film range unselected losses] [--keep FOLDER] [-o docs/images]

MEDIA is a folder with the clips and recordings that are named below; THIRD_PARTY.md says where they come from. Each recording
gets a neutral file name. It needs: soundini weights fetch recommended
"""

import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Annotated, NamedTuple

import av
import numpy as np
import tyro
from looks import CUPS, JUGGLER, PALMS, STREET, Looks, Tile, read_clip
from PIL import Image, ImageDraw, ImageOps
from tyro.conf import Positional, arg

from soundini import Sound, SoundiniPipeline, load_preset
from soundini.media.loudness import peaks
from soundini.media.output_sound import AAC_OPTIONS
from soundini.media.sound import load_sound, resample
from soundini.media.synthetic.sounds import RATE, write_wav
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.track.hearing import hear
from soundini.sound.track.passages import Passage, passages
from soundini_lab.claim_edits import WITHOUT

CHERRIES, COFFEE = "cherries_30_320x180.mp4", "04_coffee.mp4"
SECONDS = 4
"""Least length of a recording's excerpt, so that it can be recognised."""
FRAME_RATE = 24
EDITED_SIZE = 960, 540
WIDTH, HEIGHT = 640, 360
LANE, LINE = 40, 24
"""Heights of the waveform and of the words below a picture."""


class Shot(NamedTuple):
    """An edit of the first ``seconds`` of a clip. Its recording is skipped up to the second ``begin``."""

    clip: str
    recording: str
    begin: float = 0
    options: str = ""
    seconds: int = 1


WAVE = Shot(JUGGLER, "waves", 11.5, seconds=3)
WORLD = Shot(JUGGLER, "soundtrack", options="--whole-frame", seconds=4)
"""The shots of the film. The second goes on where the first ends."""
SOUNDTRACK = (("birds", 2, 0.8), ("fireplace", 2, 1.0))
"""The recordings that play in turn under the second shot, each with the second at which its excerpt begins and its volume."""
CHANGE = Shot(PALMS, "fireplace", seconds=5)
CROSSFADE = 1.9, 2.6
"""Seconds at which the fire of that edit begins to fade into the waves, and at which it is gone."""
UNSELECTED = (
    Shot(STREET, "waves", 2),
    Shot(CHERRIES, "fireplace"),
    Shot(PALMS, "storm", 2),
    Shot(CUPS, "waves", 2),
    Shot(COFFEE, "fireplace"),
    Shot(JUGGLER, "rain"),
    Shot(JUGGLER, "birds", 2),
    Shot(CHERRIES, "summer-night", 2),
    Shot(CUPS, "wind", 2),
    Shot(STREET, "storm", 2, "--whole-frame"),
    Shot(COFFEE, "waves", 2, "--whole-frame"),
)
"""They were listed before any edit was made."""
RANGE = {
    "waves": (UNSELECTED[0], 12),
    "thunder": (UNSELECTED[2], 0),
    "birdsong": (UNSELECTED[6], 12),
    "a fire": (WORLD, 80),
    "crickets": (UNSELECTED[7], 12),
    "rain, which is mostly drawn": (UNSELECTED[5], 12),
}
"""A caption, an edit and one of its frames."""


def excerpt_of(shot: Shot, media: Path) -> Sound:
    whole = resample(load_sound(media / f"{shot.recording}.ogg").mono(), RATE).samples
    samples = whole[:, round(shot.begin * RATE) :][:, : max(SECONDS, shot.seconds) * RATE]
    return Sound(0.9 * samples / np.abs(samples).max(), RATE)


def fire_then_waves(media: Path) -> Sound:
    fire, waves = (excerpt_of(shot, media) for shot in (CHANGE, CHANGE._replace(recording="waves")))
    seconds = np.arange(fire.samples.size) / fire.sample_rate
    fade = np.interp(seconds, CROSSFADE, (0, np.pi / 2)).astype(np.float32)
    first, second = (sound.samples / sound.samples.std() for sound in (fire, waves))
    mixed = np.cos(fade) * first + 0.4 * np.sin(fade) * second
    return Sound(0.9 * mixed / np.abs(mixed).max(), fire.sample_rate)


def soundtrack(media: Path) -> Sound:
    length, parts = WORLD.seconds * RATE // len(SOUNDTRACK), []
    for recording, begin, level in SOUNDTRACK:
        part = excerpt_of(Shot(WORLD.clip, recording, begin), media).samples[:, :length]
        parts.append(level * part / part.std())
    joined = np.hstack(parts)
    return Sound(0.9 * joined / np.abs(joined).max(), RATE)


def sound_of(shot: Shot, media: Path) -> Sound:
    return soundtrack(media) if shot == WORLD else excerpt_of(shot, media)


def write_excerpt(shot: Shot, media: Path, path: Path) -> None:
    with av.open(str(media / shot.clip)) as clip:
        step = float(clip.streams.video[0].average_rate or FRAME_RATE) / FRAME_RATE
        first = WAVE.seconds * FRAME_RATE if shot == WORLD else 0
        wanted = {round(step * (first + i)) for i in range(shot.seconds * FRAME_RATE)}
        frames = zip(range(max(wanted) + 1), clip.decode(video=0), strict=False)
        pictures = [ImageOps.fit(f.to_image(), EDITED_SIZE) for i, f in frames if i in wanted]
    write_film(pictures, None, path, crf=12)


def read_film(path: Path) -> list[Image.Image]:
    with av.open(str(path)) as film:
        return [ImageOps.fit(frame.to_image(), (WIDTH, HEIGHT)) for frame in film.decode(video=0)]


def write_film(
    pictures: list[Image.Image],
    sound: np.ndarray | None,
    path: Path,
    crf: int,
) -> None:
    with av.open(str(path), "w", options={"movflags": "faststart"}) as film:
        video = film.add_stream("libx264", rate=FRAME_RATE, options={"crf": str(crf)})
        video.codec_context.width, video.codec_context.height = pictures[0].size
        if sound is not None:
            audio = film.add_stream("aac", RATE, AAC_OPTIONS, layout="mono")
            samples = av.AudioFrame.from_ndarray(sound, "fltp", "mono")
            samples.sample_rate = RATE
            film.mux([*audio.encode(samples), *audio.encode(None)])
        for picture in pictures:
            film.mux(video.encode(av.VideoFrame.from_image(picture)))
        film.mux(video.encode(None))


def edit(shot: Shot, media: Path, kept: Path) -> tuple[list[Image.Image], list[Image.Image]]:
    """Return the frames of a shot and of its edit, which is made unless the folder has it."""
    folder = kept / "-".join(map(str, shot)).replace(" ", "")
    source, take, edited = (folder / name for name in ("in.mp4", "take.wav", "out.mp4"))
    if not edited.exists():
        folder.mkdir(parents=True, exist_ok=True)
        write_excerpt(shot, media, source)
        write_wav(take, sound_of(shot, media))
        command = [sys.executable, "-m", "soundini", "edit", source, "--sound", take, "-o", edited]
        subprocess.run([*command, "--preset", "pipeline", *shot.options.split()], check=True)
    return read_film(source), read_film(edited)


def with_source(frame: Image.Image, source: Image.Image) -> Image.Image:
    frame.paste(ImageOps.expand(source.reduce(4), 1, "white"), (8, 8))
    return frame


def with_sound(picture: Image.Image, sound: Sound, heard: list[Passage], now: float) -> Image.Image:
    """Draw the waveform and the name of each passage below a picture, and highlight what has played."""
    page = Image.new("RGB", (WIDTH, HEIGHT + LANE + LINE), "#18181b")
    page.paste(picture)
    pen, scale = ImageDraw.Draw(page), WIDTH / sound.duration
    middle = HEIGHT + LANE / 2
    for column, level in enumerate(peaks(sound, WIDTH)[1] * LANE / 2):
        colour = "#fb923c" if column <= now * scale else "#52525b"
        pen.line([column, middle - level, column, middle + level], colour)
    for passage in heard:
        colour = "white" if passage.begin <= now < passage.end else "#71717a"
        left = passage.begin * scale
        pen.line([left, HEIGHT, left, page.height], "#71717a")
        pen.text((left + 8, HEIGHT + LANE), f"heard: {passage.name}", colour, font_size=16)
    return page


def film(media: Path, kept: Path, output: Path) -> None:
    shots = WAVE, WORLD
    sound = Sound(
        np.hstack([sound_of(x, media).samples[:, : x.seconds * RATE] for x in shots]), RATE
    )
    heard = passages(hear(sound, embedded_ear(), load_preset("pipeline").sound))
    frames = (
        with_source(after, before)
        for x in shots
        for before, after in zip(*edit(x, media, kept), strict=True)
    )
    pictures = [with_sound(frame, sound, heard, i / FRAME_RATE) for i, frame in enumerate(frames)]
    write_film(pictures, sound.samples, output / "pipeline.mp4", crf=29)
    first, *others = pictures[1::2]
    how = {"duration": 2000 // FRAME_RATE, "loop": 0, "quality": 24, "method": 5, "kmax": 1}
    first.save(output / "pipeline.webp", save_all=True, append_images=others, **how)


def selected(media: Path, kept: Path, output: Path) -> None:
    tiles: list[Tile] = []
    for caption, (shot, frame) in RANGE.items():
        before, after = edit(shot, media, kept)
        tiles.append((caption, np.asarray(with_source(after[frame], before[frame]))))
    Looks(media, output=output).save("range", tiles, (400, 225), 3, largest=200_000)


def unselected(media: Path, kept: Path, output: Path) -> None:
    tiles: list[Tile] = []
    for shot in UNSELECTED:
        before, after = edit(shot, media, kept)
        tiles.append((f"the source; sound: {shot.recording} {shot.options}", np.asarray(before[0])))
        tiles += [(f"{i / FRAME_RATE:.1f} s", np.asarray(after[i])) for i in (0, 12, 23)]
    Looks(media, output=output).save("unselected", tiles, (320, 180), 4, largest=450_000)


def losses(media: Path, output: Path) -> None:
    pipe, sound = SoundiniPipeline.from_pretrained("paper-small"), fire_then_waves(media)
    frames, fps = read_clip(media / PALMS, 4, every=30)
    size = WIDTH, HEIGHT
    video = [ImageOps.fit(Image.fromarray(frame), size, centering=(0.5, 0.8)) for frame in frames]
    mask = np.zeros((HEIGHT, WIDTH))
    mask[HEIGHT // 2 :] = 1
    ways = {"all four losses": {}} | {f"without {loss}": off for loss, off in WITHOUT.items()}
    tiles = [("the source; the sound turns from fire to waves", np.hstack(video))]
    for name, off in ways.items():
        tiles.append((name, np.hstack(pipe(video, sound, mask, fps=fps, **off).frames)))
    Looks(media, output=output).save("losses", tiles, (896, 126), 1)


def main(
    media: Positional[Path],
    only: tuple[str, ...] = ("film", "range", "unselected", "losses"),
    keep: Path | None = None,
    output: Annotated[Path, arg(aliases=("-o",))] = Path("docs/images"),
) -> None:
    """Make the pictures. Edits in the folder of ``--keep`` are reused."""
    with tempfile.TemporaryDirectory() as folder:
        for name, make in (("film", film), ("range", selected), ("unselected", unselected)):
            if name in only:
                make(media, keep or Path(folder), output)
    if "losses" in only:
        losses(media, output)


if __name__ == "__main__":
    tyro.cli(main)
