name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      image: debian:12
      options: --privileged --init # as in ci.yml
    steps:
      - name: Install git, without which the checkout has no history, and Python for the script
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates python3
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the attack and the upgrade tests build the previous release
      - uses: ./.github/actions/micromamba
      - run: scripts/soak
      - uses: actions/upload-artifact@v6
        if: ${{ !success() }}
        with:
          name: soak-logs
          path: |
            build/soak-logs
            build/test-logs

  systemd:
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:${{ matrix.debian }}
      options: --privileged --init
    steps:
      - name: Install Python for the script
        run: apt-get update && apt-get install -y --no-install-recommends python3
      - uses: actions/checkout@v6
      - uses: ./.github/actions/micromamba
      - run: scripts/test-systemd
      - run: scripts/test-systemd --remove-rules

  vm:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install Python for the script
        run: apt-get update && apt-get install -y --no-install-recommends python3
      - uses: actions/checkout@v6
      - uses: ./.github/actions/micromamba
      - run: scripts/test-vm
