name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # Together, these are the parts of .ci/run.
        parts: [static, unit sim explore worlds tsan, cluster upgrade, apps, package systemd, asan]
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      image: debian:12
      # The tests mount file systems, make network namespaces and trace processes. The init process reaps orphans.
      options: --privileged --init
    steps:
      - name: Install git, without which the checkout has no history
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
      - uses: ./.github/actions/micromamba
      # The hosts with systemd keep their changes in /var/tmp, which therefore must not be an overlay itself.
      - run: mount --bind "$RUNNER_TEMP" /var/tmp
      - run: for part in ${{ matrix.parts }}; do set -- "$@" --only "$part"; done; .ci/run "$@"
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: test-logs ${{ matrix.parts }}
          path: build/test-logs

  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    container:
      image: debian:13
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/micromamba
      - run: .ci/run --only unit --only sim --only docs --only cluster

  archives:
    if: github.ref_type == 'tag'
    needs: [test, arm64]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: debian:13
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/micromamba
      - run: apt-get update && apt-get install -y --no-install-recommends ansible-core
      - run: LC_ALL=C.UTF-8 ansible-galaxy collection build conf/ansible --output-path dist
      # Each writes an archive and an RPM, and SHA256SUMS for all files in dist.
      - run: scripts/build-release --arch amd64 --sources --out dist
      - run: scripts/build-release --arch arm64 --sources --out dist
      - uses: actions/upload-artifact@v6
        with:
          name: archives
          path: dist

  package:
    if: github.ref_type == 'tag'
    needs: [test, arm64]
    strategy:
      matrix:
        debian: [12, 13]
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    container: debian:${{ matrix.debian }}
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/micromamba
      - run: scripts/build-deb
      - uses: actions/upload-artifact@v6
        with:
          name: package-debian${{ matrix.debian }}-${{ runner.arch }}
          path: build/deb/raftd_*.deb
