"""Make the masks that a request asks for."""
