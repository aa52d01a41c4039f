"""Turn six frames into fire and into water by the paper's method, and leave out each of its losses.

    soundini weights fetch paper-small
    python examples/pipeline.py [ablation.png]

The picture gains a row with each of the seven edits. The clip is real, and the sounds are synthetic.
"""

import sys

import cv2
import numpy as np
import torch
from PIL import Image, ImageDraw

from soundini import SoundiniPipeline
from soundini.media.synthetic import ambiences, demo_clip, sounds
from soundini.media.video import Video

output = sys.argv[1] if len(sys.argv) > 1 else "ablation.png"

with Video(demo_clip()) as clip:
    crops = [frame.rgb[:, 180:543] for frame in clip.frames(216, 228)][::2]
video = np.stack([cv2.resize(crop, (128, 96), interpolation=cv2.INTER_AREA) for crop in crops])
oval = cv2.ellipse(np.zeros((96, 128), np.float32), (68, 68), (54, 54), 0, 0, 360, 1, cv2.FILLED)
mask = cv2.GaussianBlur(oval, (0, 0), 3)

# Each frame gets a second of sound. L_DSG only acts on a sound that changes.
fire, water = sounds.crackle(6.0).samples[0], ambiences.river(6.0).samples[0]
half = len(fire) // 2
turning = np.concatenate([fire[:half], 0.3 * water[half:]])
edits = {
    "fire": (fire, {}),
    "water": (water, {}),
    "fire, then water": (turning, {}),
    "without L_SG": (turning, {"lambda_sound": 0}),
    "without L_DSG": (turning, {"lambda_directional": 0}),
    "without L_flow": (turning, {"lambda_flow": 0}),
    "without L_back": (turning, {"lambda_background": 0}),
}


def label(name, frames):
    margin = Image.new("RGB", (128, 96), "white")
    ImageDraw.Draw(margin).text((8, 40), name, "black", font_size=15)
    return np.hstack([margin, *frames])


pipe = SoundiniPipeline.from_pretrained("paper-small")
pipe.to("cuda" if torch.cuda.is_available() else "cpu")
rows = [label("source", video)]
for name, (audio, weights) in edits.items():
    result = pipe(video, audio, mask, sample_rate=44100, fps=1, **weights)
    print(name, {loss: round(curve[-1], 4) for loss, curve in result.losses.items()}, flush=True)
    rows.append(label(name, result.frames))
    Image.fromarray(np.vstack(rows)).save(output)
print(f"The picture is {output}.")
