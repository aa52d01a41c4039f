"""The networks, their weights and their packs, and the device that they run on."""
