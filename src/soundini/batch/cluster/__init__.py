"""Run one batch on many machines with Ray."""
