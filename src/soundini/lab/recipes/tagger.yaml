steps: 1500
frozen: 150
batch: 32
lr: 2e-3
trunk_lr: 0.01
ema: 0.995
save_every: 100
