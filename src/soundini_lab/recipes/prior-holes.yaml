steps: 650
batch: 16
dtype: float32
holes: 0.55
sizes: {64: 0.6, 96: 0.3, 128: 0.1}
late: 0.25
late_sizes: {64: 0.4, 96: 0.4, 128: 0.2}
evenness: 0.5
lr: 8.0e-5
condition_lr: 2.0
warmup: 20
decay: 0.5
ema: 0.99
snr_gamma: 5.0
noisy: 0.0
effect_weight: 3.0
save_every: 130
seed: 1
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
