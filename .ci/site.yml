# The manual as a web site: "make site". .ci/site adds the sidebar, from docs/README.md.
site_name: kolk
site_description: Stateful stream processing for Go, on Kafka
site_dir: html
theme:
  font: false # readers' browsers ask no other host for fonts
  features: [content.code.copy, navigation.footer, navigation.sections, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - pymdownx.tasklist:
      custom_checkbox: true
  - tables
  - toc:
      permalink: true
      # The anchors of GitHub, which messages and other pages link to.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
