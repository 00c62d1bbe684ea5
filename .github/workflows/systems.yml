# Runs the README's two commands and the packed package on each system. The workflow `ci` is the full check, and needs Linux.
name: systems

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, windows-2025, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
          cache: npm
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: npm ci
      - name: Quick start
        run: npx nx run coordinator:launch --steps=20
      - run: npx nx run circlet:build
      - name: The tutorial and Next.js, from the packed package
        run: npx vitest run systems/packed.long.test.ts
        working-directory: test
      - name: Quick tests
        if: ${{ !cancelled() }}
        run: npx nx run-many -t test
