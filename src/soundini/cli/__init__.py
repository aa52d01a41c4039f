"""The command line. Every command is a file here; ``options.py`` declares what they share."""
