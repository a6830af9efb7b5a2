name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # .ci/run expects Debian with Node, Python and Go, and installs its other programs with apt-get as root.
    container:
      image: node:26-bookworm
      # An init process reaps the children of the nodes that the tests kill.
      options: --init
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade checks need the commits of the earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - run: apt-get update
      - run: .ci/run
