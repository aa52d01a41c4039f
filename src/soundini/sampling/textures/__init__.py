"""Sample the textures of materials, for the pack ``paper-cpu``. ``rendering/materials/`` paints them into the frames.

A material is a repeating texture. A few hundred passes of CLIP are enough for one small image, but not for every frame, and a
texture covers any camera move. The starting colour is found by a search, because with the gradient alone a fire may end up
blue.

CLIP sees a texture alone, flat and at one scale. If CLIP also sees the scene, the gradient mostly works on hiding the scene. If
it sees the texture in perspective, the texture has to match the prompt at every distance, and loses its structure. Guidance
through the shader would tie all painting to PyTorch.
"""
