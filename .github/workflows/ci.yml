name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

defaults:
  run:
    # Naming the shell turns on pipefail.
    shell: bash

# Both jobs run in Debian 12 as root, because packaging/setup.mjs installs Debian's packages.
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: node:26-bookworm
      # The tests mount FUSE file systems, and need an init that reaps the processes they kill.
      # The volume keeps their files off overlayfs, and some keep large files in /dev/shm.
      options: --privileged --init --volume /tmp --shm-size 2g
    steps:
      - uses: actions/checkout@v7
        with:
          # Some tests load files of earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm test 2>&1 | tee "$RUNNER_TEMP/test.log"
      - name: Fail if a test could not run
        run: |
          if tail -n 3 "$RUNNER_TEMP/test.log" | grep '^NOT RUN'; then exit 1; fi

  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: npm run package
      - run: npm pack --pack-destination dist/packages
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: dist/packages
          if-no-files-found: error
          retention-days: 7
