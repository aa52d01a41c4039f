"""Optical flow: estimate it, warp frames along it, and find occlusions.

Frames are ``[T, 3, H, W]`` in [-1, 1]. Flows are in pixels, with x (right) in channel 0 and y (down) in channel 1.
``flow_fwd[i]`` maps pixel p of frame i to ``p + flow_fwd[i](p)`` in frame i+1, and ``flow_bwd[i]`` maps frame i+1 to frame i.
"""
