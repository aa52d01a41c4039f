"""Follow one object through a shot, from a point or a box."""
