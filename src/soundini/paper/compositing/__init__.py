"""Key out what was sampled, and lay it into the scene. Nothing here runs a network."""
