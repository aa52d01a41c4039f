"""Run one batch on many machines with Ray.

The pool of workers knows nothing about editing. Ray's own retries are not used, because they report nothing, and would repeat
forever a task that kills its worker.
"""
