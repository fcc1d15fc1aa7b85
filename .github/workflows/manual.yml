# Publishes the manual with GitHub Pages, whose source must be set to GitHub Actions.
name: manual
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
concurrency: manual
jobs:
  build:
    if: vars.COREBOX_MANUAL == 'yes' && vars.COREBOX_PAGES != 'yes' # a repository has one site, and pages.yml then builds it
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make docs
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with:
          path: build/manual
  deploy:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
