"""The neural networks: their definitions, downloading and loading their weights, and choosing the device that they run on."""
