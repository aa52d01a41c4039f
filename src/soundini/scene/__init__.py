"""What is seen in the source: shots, camera, parts and figures."""
