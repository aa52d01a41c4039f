"""The laboratory: training, measuring and comparing. No edit needs it."""
