"""The parts that effects are made of."""
