steps: 900
batch: 16
dtype: float32
holes: 0.85
sizes: {64: 0.6, 96: 0.3, 128: 0.1}
late: 0.25
late_sizes: {64: 0.4, 96: 0.4, 128: 0.2}
evenness: 0.5
lr: 1.2e-4
condition_lr: 2.0
warmup: 20
decay: 0.3
ema: 0.99
snr_gamma: 5.0
noisy: 0.0
effect_weight: 2.0
save_every: 100
