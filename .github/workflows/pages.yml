# Puts stable's downloads into Releases and their page on Pages, and keeps the schedules enabled.
# It needs no signing key: it reads the channel as a node does.
name: pages
on:
  workflow_run:
    workflows: [publish, renew]
    types: [completed]
  workflow_dispatch:
permissions:
  contents: read
concurrency: pages
jobs:
  pages:
    if: vars.COREBOX_PAGES == 'yes'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    environment: github-pages
    permissions:
      contents: write # Releases
      actions: write # the schedules
      pages: write
      id-token: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - if: vars.COREBOX_MANUAL == 'yes'
        run: make docs
      - run: make pages
        env:
          GH_TOKEN: ${{ github.token }}
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with:
          path: build/pages
      - uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
