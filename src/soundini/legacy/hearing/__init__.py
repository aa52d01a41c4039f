"""The ears of releases before 0.26. They hear for jobs that began then, and for sound encoders that users trained on them."""
