"""What only stored recipes and jobs need: the effects of release 0.4, and the sampling plans of 0.9 to 0.13.

``drawing.draw`` and ``sampling.choice`` choose them by ``effect.look``. No new edit reaches them.
"""
