"""The web app: a local server that edits videos, with a page for people and an HTTP API for programs.

``app``, ``api`` and ``guard`` handle HTTP and access, and ``service`` does the work of the routes. ``jobs`` queues edits, and
``frame_player`` draws the live preview. The JavaScript modules in ``page/`` communicate through events.

These words recur. A *form* describes an edit by the ids of uploaded files, and its *part* is the range of frames to edit. An
*owner* is one visitor's session. A *bar* is the time in which a sound acts, as the page's timeline shows it. A *take* is a job
that runs diffusion (the paper's method). To *play* an edit is to draw its live preview.

The page has no framework or build step, so it loads quickly and does nothing while idle. It creates elements and text, never
markup, so a file's name is never run as code. The server trusts nothing from a browser: files have random ids, so that a
visitor's name for one is never used as a path, and a single guard checks every request.

The preview analyses the whole clip unless the clip is long, since from an excerpt it could place a fire differently than the
export does. Recipes embed their painted masks, so that they work in another session and on the command line.
"""
