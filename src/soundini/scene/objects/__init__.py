"""Follow objects through a shot, with SAM (Segment Anything) or by colours: marked objects, figures, and the ground."""
