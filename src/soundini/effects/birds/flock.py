"""Birds in flight, seen from the side and a little from below."""

import numpy as np

from soundini.kit.fragments import Sheet

# Outlines as (forwards, upwards) of the body and (forwards, outwards) of a wing, in lengths of a wing.
BODY = np.array(
    [
        (0.56, 0.03), (0.46, 0.06), (0.39, 0.11), (0.3, 0.1), (0.18, 0.08), (-0.1, 0.07),
        (-0.36, 0.03), (-0.68, 0.06), (-0.7, -0.07), (-0.36, -0.05), (-0.1, -0.12),
        (0.15, -0.13), (0.33, -0.06), (0.46, 0.01),
    ]
)  # fmt: skip
WING = np.array(
    [
        (0.17, 0.0), (0.22, 0.22), (0.28, 0.43), (0.24, 0.66), (0.08, 0.88), (-0.16, 1.08),
        (-0.1, 0.9), (-0.17, 0.86), (-0.11, 0.72), (-0.18, 0.64), (-0.14, 0.48), (-0.21, 0.25),
        (-0.2, 0.0),
    ]
)  # fmt: skip
WRIST = 0.43  # how far out a wing bends
STROKE = 0.75  # radians by which it rises and falls
HAND_LAG = 0.9  # radians of the beat by which its outer part follows
FAR_WING_LIGHT = 0.72


def draw_birds(
    sheet: Sheet,
    places: np.ndarray,
    headings: np.ndarray,
    sizes: np.ndarray,
    beats: np.ndarray,
    efforts: np.ndarray,
    color: np.ndarray,
    opacity: np.ndarray,
) -> None:
    """Draw birds. All arrays but the colour are ``[N]``.

    Args:
        places: column + i row, pixels.
        headings: right + i down, of any length.
        sizes: length of a wing, pixels.
        beats: how many times the wings have beaten.
        efforts: 1 for beating wings, 0 for gliding.
    """
    forwards = (sizes * headings / np.abs(headings))[:, None]
    upwards = forwards * np.where(np.real(headings) < 0, 1j, -1j)[:, None]
    phase = 2 * np.pi * beats[:, None]
    stroke = STROKE * efforts[:, None]
    arm = 0.2 + stroke * np.sin(phase)
    hand = 0.05 + 1.25 * stroke * np.sin(phase - HAND_LAG)
    inner = np.minimum(WING[:, 1], WRIST)
    outer = WING[:, 1] - inner
    raised = inner * np.sin(arm) + outer * np.sin(hand)
    spread = inner * np.cos(arm) + outer * np.cos(hand)
    middles = places[:, None] - 0.05 * upwards * stroke * np.sin(phase)

    def fill(ahead: np.ndarray, above: np.ndarray, light: np.ndarray | float) -> None:
        points = middles + forwards * ahead + upwards * above
        colors = np.broadcast_to(light * color, (len(places), 3))
        sheet.fill(points, colors, opacity)

    fill(WING[:, 0] + 0.4 * spread, 0.85 * raised - 0.55 * spread, FAR_WING_LIGHT)
    fill(BODY[:, 0], BODY[:, 1], 0.9)
    fill(WING[:, 0] - 0.4 * spread, 0.85 * raised + 0.55 * spread, 0.93 + 0.07 * np.sin(phase))
