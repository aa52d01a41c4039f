"""Sample the textures of materials."""
