# The parts of `.ci/run --all` that need none of the rig's nodes. This workflow has not been run yet.
name: parts

on:
  schedule:
    - cron: "43 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  part:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init # some tests mount a small disk, or trace etcd
    strategy:
      fail-fast: false
      matrix:
        part: [scenarios, advice, searches, lab-restore, lab-repair, lab-archive, lab-other, rig-api]
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates bzip2
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # one test runs the newest release
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run --all ${{ matrix.part }}
