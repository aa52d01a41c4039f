# What each part of the method does, on clips and held-out recordings of a data folder:
#   soundini benchmark bench/ablations.yaml --data DATA --run FOLDER --page ablations.md
clips:
  - clip: clips/palmtrees.mp4
    ellipse: 0.5,0.6,0.35,0.32
  - clip: clips/blackswan.mp4
    ellipse: 0.62,0.5,0.27,0.44
sounds:
  fire: sounds/fire/0022.ogg
variants:
  soundini: []
  no-directional: [guidance.lambda_directional=0]
  no-flow: [guidance.lambda_flow=0]
  constant-flow: [guidance.flow_ramp=false]
  no-smoothing: [guidance.smooth=0]
  background: [guidance.lambda_background=1]
  exact-gradient: [guidance.gradient=exact]
  no-guidance: [guidance.strength=0]
  no-draft: [sampling.draft=0, sampling.steps=8, window.frames=14, window.stride=4, region.size=128]
  draft-alone: [sampling.draft=0.02, sampling.steps=1, guidance.strength=0]
  unseen: [sampling.see=false]
  independent-noise: [sampling.noise=independent]
  shared-noise: [sampling.noise=shared]
  no-condition: [sampling.condition=0, guidance.strength=0.05, sampling.steps=8]
  ddpm: [sampling.method=ddpm]
  dpmpp: [sampling.method=dpmpp_2m]
  steps-5: [sampling.steps=5]
  steps-8: [sampling.steps=8]
sweep: # coherence against motion, as a curve
  setting: guidance.lambda_flow
  values: [0, 1, 5, 20, 80]
shown: [palmtrees]
