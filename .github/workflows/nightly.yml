name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    strategy:
      fail-fast: false
      matrix:
        suite: [sim, analysis, campaigns, cluster, sanitizers, packages, planned, recovery, playbook, vm]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init # as in ci.yml
    steps:
      - name: Install git, without which the checkout has no history
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the attack and the upgrade tests build the previous release
      - uses: ./.github/actions/micromamba
      - run: mount --bind "$RUNNER_TEMP" /var/tmp # as in ci.yml
      - run: scripts/soak ${{ matrix.suite }}
      - uses: actions/upload-artifact@v6
        if: ${{ !success() }}
        with:
          name: soak-logs ${{ matrix.suite }}
          path: build/soak-logs

  debian-13:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:13
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/micromamba
      - run: mount --bind "$RUNNER_TEMP" /var/tmp
      - run: scripts/test --only systemd --only systemd-slow
