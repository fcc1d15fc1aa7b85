# Runs the parts of `make test-full` side by side. docs/hacking.md describes them.
name: nightly
on:
  schedule:
    - cron: "23 1 * * 1-6"
    - cron: "23 1 * * 0"
  workflow_dispatch:
permissions:
  contents: read
concurrency: nightly
jobs:
  test-full:
    if: vars.COREBOX_NIGHTLY == 'yes' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 360 # the most that GitHub's runners allow
    strategy:
      fail-fast: false
      matrix:
        part: [slow, race, mutation, kv, box, vm, pairs]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the upgrade tests need the earlier releases
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0; MinIO, Helm and others come from conda-forge
      - run: make runner-kvm
      - uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        if: github.event.schedule != '23 1 * * 0' # Sundays start over, because Debian's packages change
        with: {path: build/passed.txt, key: none, restore-keys: "passed-${{ matrix.part }}-"} # the newest record
      - run: make test-full "part=$PART"
        timeout-minutes: 350 # the next run goes on from there
        env:
          PART: ${{ matrix.part }}
      - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        if: always()
        with: {path: build/passed.txt, key: "passed-${{ matrix.part }}-${{ github.run_id }}-${{ github.run_attempt }}"}
