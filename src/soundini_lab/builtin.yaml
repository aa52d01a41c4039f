# Made by `soundini benchmark builtin`: a valley under a panning camera, a wall that comes nearer, a pond that ripples.
# Every method has eight network evaluations of every frame; layered atlases, of one picture for each window.
clips:
  - clip: valley.mp4
    ellipse: 0.5,0.62,0.28,0.3
  - clip: wall.mp4
    box: 0.25,0.2,0.5,0.65
  - clip: pond.mp4
    ellipse: 0.5,0.55,0.32,0.34
sounds:
  fire: fire.wav
  underwater: bubbles.wav
  fire-to-rain: [fire.wav, rain.wav]
variants:
  soundini: [window.stride=1, sampling.steps=8]
  blended-diffusion: [window.stride=1, method=blended-diffusion, blended.candidates=2, sampling.steps=4]
  vqgan-clip: [window.stride=1, method=vqgan-clip, vqgan.iterations=8]
  layered-atlases: [window.stride=1, method=layered-atlases, sampling.steps=8]
