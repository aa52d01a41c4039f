"""The page: a local server that edits videos, for people with a browser and for programs over HTTP.

``app``, ``api`` and ``guard`` handle HTTP and access, and ``service`` implements the routes for one visitor. ``jobs`` queues
edits, and ``playing`` draws the live preview. The JavaScript modules in ``page/`` communicate through events.

The page has no framework or build step, so it loads quickly and does nothing while idle. It creates elements and text, never
markup, so a file's name is never run as code. The server trusts nothing from a browser: files have random ids, so that a
visitor's name for one is never used as a path, and a single guard checks every request.

The preview reads the whole clip unless that is long, since from an excerpt it could place a fire differently than the export
does. Recipes carry painted masks, so that they work in another session and on the command line.
"""
