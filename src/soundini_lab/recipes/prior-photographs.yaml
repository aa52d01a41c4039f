# The last stage of the embedded U-Net. Its data folder is written by bench/choose_photographs.py.
steps: 1300
batch: 80
dtype: float32
optimizer: muon
unconditional: 0.75
sizes: {32: 0.5, 48: 0.2, 64: 0.2, 96: 0.1}
late: 0.3
late_sizes: {48: 0.3, 64: 0.35, 96: 0.35}
evenness: 0.3
lr: 3.0e-4
condition_lr: 0.5
warmup: 15
decay: 0.6
ema: 0.98
snr_gamma: 50.0
save_every: 50
seed: 2
effects:
  fire: 0.17
  explosion: 0.10
  thunderstorm: 0.17
  rain: 0.14
  snow_wind: 0.13
  sea: 0.11
  river: 0.08
  underwater: 0.08
  none: 0.02
