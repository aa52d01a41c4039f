"""Where models are: the embedded pack, the registry of downloads, and the device that they run on."""
