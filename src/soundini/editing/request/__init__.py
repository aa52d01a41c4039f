"""What an edit is asked to do, what it starts from, and the record beside its output."""
