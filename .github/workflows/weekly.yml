name: Weekly

on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        script:
          - test:long -- --shard=1/3
          - test:long -- --shard=2/3
          - test:long -- --shard=3/3
          - test:slow
          - matrix
    # install_programs installs Debian packages, which needs root.
    container:
      image: node:26-bookworm
      options: --init --shm-size=1g
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: matrix.script == 'matrix'
        run: apt-get update -qq && apt-get install -y -qq wine wine64
      - shell: bash
        env:
          MILLRACE_REQUIRE_PROGRAMS: 1
        run: |
          source .ci/programs.sh
          install_programs
          npm ci --no-audit --no-fund
          npm run ${{ matrix.script }}
