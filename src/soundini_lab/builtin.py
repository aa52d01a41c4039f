"""Write the files of ``soundini benchmark builtin``: three synthetic clips, sounds of fire, rain and bubbles, and their suite."""

import filecmp
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import cv2
import numpy as np

from soundini.base.files import rename_over
from soundini.media.synthetic.sounds import bubbles, crackle, shower, write_wav
from soundini_lab.clips import write_clip

HEIGHT = 144
WIDTH = 192
FPS = 24
FRAMES = 24
_SOUND_SECONDS = 4.0
_SUITE_FILE = "suite.yaml"


def make_builtin(folder: Path) -> Path:
    """Write the suite with its clips and sounds, and return the suite's file. Unchanged files are not rewritten."""
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder) as name:
        draft = Path(name)
        for clip, frames in {"valley": _valley, "wall": _wall, "pond": _pond}.items():
            pixels = np.rint(np.stack([*frames()]).clip(0, 1) * 255).astype(np.uint8)
            write_clip(draft / f"{clip}.mp4", pixels, FPS)
        for sound, make in {"fire": crackle, "rain": shower, "bubbles": bubbles}.items():
            write_wav(draft / f"{sound}.wav", make(_SOUND_SECONDS))
        shutil.copyfile(Path(__file__).with_suffix(".yaml"), draft / _SUITE_FILE)
        for source in sorted(draft.iterdir()):
            target = folder / source.name
            if not target.is_file() or not filecmp.cmp(source, target, shallow=False):
                rename_over(source, target)
    return folder / _SUITE_FILE


def _fractal_noise(seed: int, height: int, width: int, slope: float) -> np.ndarray:
    """Generate noise from 0 to 1, with a spectrum of f ** -slope."""
    noise = np.fft.rfft2(np.random.default_rng(seed).standard_normal((height, width)))
    rows = np.fft.fftfreq(height)[:, None]
    columns = np.fft.rfftfreq(width)[None]
    frequency = np.hypot(rows, columns)
    frequency[0, 0] = 1
    field = np.fft.irfft2(noise * frequency**-slope, (height, width))
    return (field - field.min()) / np.ptp(field)


def _tinted(field: np.ndarray, dark: tuple[float, ...], light: tuple[float, ...]) -> np.ndarray:
    return np.array(dark) + field[..., None] * (np.array(light) - np.array(dark))


def _valley() -> Iterator[np.ndarray]:
    """Generate hills, with a camera that pans by 1 pixel per frame."""
    width = WIDTH + FRAMES
    rows = np.linspace(0, 1, HEIGHT)[:, None]
    sky = np.broadcast_to(rows, (HEIGHT, width))
    image = _tinted(sky, (0.45, 0.6, 0.8), (0.9, 0.85, 0.75))
    for layer in range(3):
        ridge = 0.35 + 0.2 * layer - 0.18 * _fractal_noise(layer + 1, 1, width, 1.2)[0]
        ground = _fractal_noise(layer + 9, HEIGHT, width, 1.1)
        shade = 0.75 - 0.2 * layer
        hill = _tinted(ground, (0.1 * shade, 0.2 * shade, 0.12), (0.5 * shade, 0.6 * shade, 0.4))
        image = np.where((rows > ridge)[..., None], hill, image)
    for number in range(FRAMES):
        yield image[:, number : number + WIDTH]


def _wall() -> Iterator[np.ndarray]:
    """Generate a wall, with a camera that zooms by 0.2 % per frame."""
    rows, columns = np.mgrid[:HEIGHT, :WIDTH]
    brick_row = rows // 18
    joint = (rows % 18 < 2) | ((columns + 16 * (brick_row % 2)) % 32 < 2)
    stone = _fractal_noise(20, HEIGHT, WIDTH, 0.9)
    tone = np.random.default_rng(21).uniform(0.7, 1.1, (HEIGHT // 18 + 1, WIDTH // 32 + 2))
    shade = tone[brick_row, (columns + 16 * (brick_row % 2)) // 32]
    image = _tinted(stone, (0.35, 0.25, 0.2), (0.75, 0.6, 0.5)) * shade[..., None]
    image = np.where(joint[..., None], 0.3 + 0.1 * stone[..., None], image).astype(np.float32)
    for number in range(FRAMES):
        zoom = cv2.getRotationMatrix2D((WIDTH / 2, HEIGHT / 2), 0, 1 + 0.002 * number)
        yield cv2.warpAffine(image, zoom, (WIDTH, HEIGHT), borderMode=cv2.BORDER_REFLECT)


def _pond() -> Iterator[np.ndarray]:
    """Generate a pond between banks, with ripples on the water."""
    rows, columns = np.mgrid[:HEIGHT, :WIDTH].astype(np.float32)
    water = _tinted(_fractal_noise(30, HEIGHT, WIDTH, 1.3), (0.08, 0.2, 0.25), (0.35, 0.5, 0.5))
    bank = _tinted(_fractal_noise(31, HEIGHT, WIDTH, 1.0), (0.15, 0.2, 0.08), (0.45, 0.5, 0.25))
    distance = ((columns - WIDTH / 2) / 85) ** 2 + ((rows - HEIGHT * 0.55) / 55) ** 2
    for number in range(FRAMES):
        phase = 2 * np.pi * number / FRAMES
        lift = 1.5 * np.sin(rows / 5 + phase) * np.clip(1 - distance, 0, 1)
        rippled = cv2.remap(water.astype(np.float32), columns, rows + lift, cv2.INTER_LINEAR)
        yield np.where((distance < 1)[..., None], rippled, bank)
