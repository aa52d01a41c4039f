# The paper's method on the slim prior and its three baselines, with about eight network evaluations of every frame
# each (layered atlases: of one picture for each window), on clips and held-out recordings of a data folder:
#   soundini benchmark bench/methods.yaml --data DATA --photographs DATA --run FOLDER --page methods.md
clips:
  - clip: clips/palmtrees.mp4
    ellipse: 0.5,0.6,0.35,0.32
  - clip: clips/cherries.mp4
    ellipse: 0.45,0.62,0.3,0.36
  - clip: clips/blackswan.mp4
    ellipse: 0.62,0.5,0.27,0.44
sounds:
  fire: sounds/fire/0022.ogg
  thunderstorm: sounds/thunderstorm/0093.ogg
  underwater: sounds/underwater_bubbles/0350.ogg
  rain: sounds/rain/0126.ogg
variants:
  soundini: [window.stride=1, sampling.steps=8]
  blended-diffusion: [window.stride=1, method=blended-diffusion, blended.candidates=2, sampling.steps=4]
  vqgan-clip: [window.stride=1, method=vqgan-clip, vqgan.iterations=8]
  layered-atlases: [window.stride=1, method=layered-atlases, sampling.steps=8]
shown: [palmtrees, cherries]
