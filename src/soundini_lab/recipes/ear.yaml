steps: 8200
batch: 96
lr: 3.0e-3
ema: 0.99
save_every: 100
map_weight: 2
label_weight: 0.3
