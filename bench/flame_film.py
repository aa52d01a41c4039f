"""Simulate the film of a flame as hot gas. Run this script to write kit/flame.webp again.

The film is shipped, because the simulation is chaotic: another processor would round its way to other flames.
"""

import cv2
import numpy as np

from soundini.base.pixels import lerp, smoothstep
from soundini.kit.flames import (
    FILM,
    FILM_STRIPS,
    FLAME_COLUMNS,
    FLAME_FOOT,
    FLAME_ROWS,
    FLAME_STEPS,
)

WARM_UP = 45  # steps before the film begins
OVERLAP = 12  # steps in which its end fades into its beginning
DRAUGHT = 4.5  # pixels that all gas rises in a step
BUOYANCY = 0.5
COOLING = 0.031  # heat that is lost in a step
VORTICITY = 0.6  # strength of the vorticity confinement


def simulate() -> np.ndarray:
    """Return a new :func:`soundini.kit.flames.flame_film`."""
    gas = _Gas()
    rows = np.arange(FLAME_ROWS, dtype=np.float32)[:, None]
    foot = smoothstep(rows, 90, 140)
    shown = 255 * np.clip(rows / 50, 0, 1)
    for number in range(WARM_UP):
        gas.step(number / 15)
    film = np.empty((FLAME_STEPS + OVERLAP, FLAME_ROWS, FLAME_COLUMNS), np.uint8)
    for number in range(len(film)):
        heat = gas.step((WARM_UP + number) / 15)
        smooth = cv2.blur(heat, (1, 11))  # hides bands at the foot
        film[number] = cv2.convertScaleAbs(shown * lerp(heat, smooth, foot))
    fraction = np.linspace(0, 1, OVERLAP)[:, None, None]
    film[:OVERLAP] = np.round(fraction * film[:OVERLAP] + (1 - fraction) * film[FLAME_STEPS:])
    return film[:FLAME_STEPS]


class _Gas:
    """Heat that is carried by a flow and drives it. The flow is solved at half the size."""

    def __init__(self) -> None:
        high = FLAME_ROWS // 2
        wide = FLAME_COLUMNS // 2
        self.heat = np.zeros((FLAME_ROWS, FLAME_COLUMNS), np.float32)
        self.flow = np.zeros((high, wide, 2), np.float32)
        rows = np.arange(high, dtype=np.float32)[:, None, None]
        self.held = 0.98 * np.clip((rows - 1) / 10, 0, 1) * np.clip((high - rows) / 3, 0, 1)
        waves = np.fft.fftfreq(wide) + 1j * np.fft.fftfreq(high)[:, None]
        self.turns = (waves**2 / np.maximum(np.abs(waves) ** 2, 1e-9)).astype(np.complex64)
        self.across = np.arange(FLAME_COLUMNS, dtype=np.float32)[None] / FLAME_COLUMNS
        below = np.arange(FLAME_ROWS, dtype=np.float32)[:, None] - (FLAME_ROWS - FLAME_FOOT - 2)
        aside = self.across - 0.5
        depth = np.where(below > 0, np.float32(7), np.float32(10))
        self.bed = np.exp(-((aside / 0.26) ** 2) - (below / depth) ** 2)

    def step(self, time: float) -> np.ndarray:
        """Carry, heat, cool and lift the gas. Then remove what would compress it from the flow."""
        flow = cv2.resize(self.flow, (FLAME_COLUMNS, FLAME_ROWS)) * 2
        heat = _carry(self.heat, flow, DRAUGHT, cv2.INTER_CUBIC)
        self.heat = np.clip(heat - COOLING, 0, 1)
        burning = sum(
            np.sin(6.28 * (self.across * (k + 1.5) + (-1) ** k * time * (0.6 + 0.5 * k)) + 2 * k)
            for k in range(5)
        )
        self.heat += 0.75 * np.maximum(self.bed * (0.95 + 0.16 * burning) - self.heat, 0)
        flow = _carry(self.flow, self.flow, DRAUGHT / 2, cv2.INTER_LINEAR)
        curl = _slope(flow[..., 1], 1, 0) - _slope(flow[..., 0], 0, 1)
        right = _slope(np.abs(curl), 1, 0)
        down = _slope(np.abs(curl), 0, 1)
        sharper = VORTICITY * curl / (np.hypot(right, down) + 1e-3)
        flow[..., 0] += sharper * down
        flow[..., 1] -= sharper * right + BUOYANCY * cv2.resize(self.heat, flow.shape[1::-1])
        self.flow = self._incompressible(flow * self.held)
        return np.clip(self.heat, 0, 1)

    def _incompressible(self, flow: np.ndarray) -> np.ndarray:
        """Remove the divergence of a flow.

        With the flow as a complex field w, its spectrum becomes (W(k) - (k / |k|)² conj(W(-k))) / 2.
        """
        spectrum = cv2.dft(flow).view(np.complex64)[..., 0]
        opposite = np.roll(spectrum[::-1, ::-1], (1, 1), (0, 1))
        kept = (spectrum - self.turns * opposite.conj()) / 2
        kept[0, 0] = spectrum[0, 0]  # the mean flow
        return cv2.idft(kept[..., None].view(np.float32), flags=cv2.DFT_SCALE)


def _carry(values: np.ndarray, flow: np.ndarray, draught: float, how: int) -> np.ndarray:
    rows = np.arange(len(values), dtype=np.float32)[:, None]
    columns = np.arange(values.shape[1], dtype=np.float32)
    y = rows - flow[..., 1] + np.float32(draught)
    return cv2.remap(values, columns - flow[..., 0], y, how, borderMode=cv2.BORDER_REPLICATE)


def _slope(field: np.ndarray, right: int, down: int) -> np.ndarray:
    return cv2.Sobel(field, -1, right, down, scale=1 / 8)


if __name__ == "__main__":
    strips = np.vsplit(np.vstack([*simulate()]), FILM_STRIPS)
    cv2.imwrite(str(FILM), np.hstack(strips))  # lossless by default
