# The site of docs/: `make docs` builds it into site/, without network.
site_name: soundini
site_description: Edit a video so that it follows a sound
docs_dir: docs
exclude_docs: generate.py
use_directory_urls: false # so that site/ can be opened from the disk

theme:
  name: material
  font: false # none is fetched from anywhere
  icon: {logo: material/fire}
  features: [navigation.tabs, navigation.top, navigation.indexes, content.code.copy, search.highlight, toc.follow]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: deep orange, accent: deep orange, toggle: {icon: material/weather-night, name: Dark}}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: deep orange, accent: deep orange, toggle: {icon: material/weather-sunny, name: Light}}
extra: {generator: false}

markdown_extensions:
  - admonition
  - attr_list
  - tables
  - toc: {permalink: true}
  - pymdownx.highlight
  - pymdownx.superfences

validation: # with --strict, each is an error
  nav: {omitted_files: warn, not_found: warn, absolute_links: warn}
  links: {not_found: warn, anchors: warn, absolute_links: warn, unrecognized_links: warn}

nav:
  - Home: index.md
  - Start:
      - Quickstart: quickstart.md
      - What to expect: expect.md
  - Edit:
      - Pictures and places: edits.md
      - Sounds: sounds.md
      - Regions: masks.md
      - Effects and materials: effects.md
      - The web app: web.md
      - Long and many videos: jobs.md
      - Other programs: layers.md
  - Reference:
      - Commands: cli.md
      - Settings: settings.md
      - Python: api.md
      - HTTP: http-api.md
      - Plug-ins: plug-ins.md
  - Research:
      - The paper's method: method.md
      - Other models, and your own: models.md
      - Measurements: measured.md
