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
      - Common tasks: tasks.md
      - What to expect: expect.md
  - Edit:
      - Edits by the paper's method: edits.md
      - The web app: web.md
      - Masks and regions: masks.md
      - Sounds: sounds.md
      - Effects: effects.md
      - Materials: materials.md
      - Settings: settings.md
      - Other programs: layers.md
      - Long videos: long-videos.md
      - Many videos: batch.md
  - Program:
      - Python: api.md
      - HTTP: http-api.md
      - Commands: cli.md
      - Plug-ins: plug-ins.md
  - Research:
      - The paper's method: method.md
      - Other models, and your own: models.md
      - Measurements: measured.md
      - Model card: model-card.md
      - Decisions: decisions.md
