"""Sample the keyframes' tiles and plates, and composite them as surfaces, fires and explosions."""
