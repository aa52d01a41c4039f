"""Run an edit from its request to its files: alone, as a job that resumes, or in a batch."""
