# The slim prior, from scratch. Its data folder is written by bench/choose_photographs.py.
steps: 17000
batch: 44
dtype: float32
sizes: {48: 0.4, 64: 0.4, 96: 0.2}
late: 0.35
late_sizes: {64: 0.4, 96: 0.4, 112: 0.2}
evenness: 0.3
lr: 1.0e-3
warmup: 60
decay: 0.75
ema: 0.995
save_every: 100
weights:
  sea: 0.15
  waterfall: 0.07
  underwater: 0.02
  fire: 0.09
  explosion: 0.05
  smoke: 0.01
  storm: 0.08
  lightning: 0.02
  clouds: 0.02
  flowers: 0.10
  meadow: 0.06
  leaves: 0.06
  rock: 0.04
  wood: 0.02
  ice: 0.03
  snow: 0.02
  sand: 0.03
  stars: 0.025
  textures: 0.03
  lights: 0.025
  generic: 0.04
  landscape: 0.01
