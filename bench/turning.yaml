# What L_DSG does where a sound turns from one class into another within the clip, on held-out recordings of a data folder:
#   soundini benchmark bench/turning.yaml --data DATA --run FOLDER --page turning.md
clips:
  - clip: clips/palmtrees.mp4
    ellipse: 0.5,0.6,0.35,0.32
  - clip: clips/blackswan.mp4
    ellipse: 0.62,0.5,0.27,0.44
sounds:
  fire-to-rain: [sounds/fire/0021.ogg, sounds/rain/0119.ogg]
  underwater-to-fire: [sounds/underwater_bubbles/0340.ogg, sounds/fire/0021.ogg]
variants:
  soundini: []
  no-directional: [guidance.lambda_directional=0]
  directional-0.1: [guidance.lambda_directional=0.1]
  untold: [sampling.condition=0]
  untold-no-directional: [sampling.condition=0, guidance.lambda_directional=0]
frames: 28
shown: [palmtrees]
