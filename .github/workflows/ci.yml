# Runs all of `.ci/run all`, with each part on a machine of its own.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part:
          - checks
          - tests
          # The other parts are the groups of .ci/turns.mjs.
          - schedulers
          - kubernetes
          - firewall
          - networks
          - machines
          - night
          - absences
          - endurance
          - disks
          - waits
          - account
          - resumes
          - install
          - libraries
          - windows
          - applications
          - exporters
          - paper
          - convergence
          - diagnostics
          - recipes
          - pages
          - utilities
          - guides
          - gpu-step
          - gpu-memory
          - gpu-trial
          - gpu-faults
          - gpu-fusion
          - gpu-numbers
          - gpu-doctor
          - storage
          - mounts
          - recognition
          - fine-tuning
          - numerics
    runs-on: ubuntu-24.04
    # `.ci/tools` installs Debian's packages as root, on a system without systemd. The tests of several hosts need the
    # privilege to create network namespaces.
    container:
      image: python:3.14-bookworm
      options: --privileged --init --shm-size=4g
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: bash .ci/run only ${{ matrix.part }}
