name: ci
on:
  push:
    branches: [main] # other branches run through their pull requests
  pull_request:
  schedule:
    - cron: "0 6 * * 1" # vulnerabilities become known without a change here
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade test builds the releases
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-python@v5 # reads .python-version
      - uses: actions/cache@v4
        with:
          path: ~/.cache/kolk # KOLK_CACHE: jars and DuckDB
          key: kolk-${{ github.job }}-${{ hashFiles('integration/**/pom.xml', 'integration/kafka/*.go') }}
          restore-keys: kolk-
      - run: bash .ci/run
  race:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade test builds the releases
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-python@v5 # reads .python-version
      - uses: actions/cache@v4
        with:
          path: ~/.cache/kolk # KOLK_CACHE: jars and DuckDB
          key: kolk-${{ github.job }}-${{ hashFiles('integration/**/pom.xml', 'integration/kafka/*.go') }}
          restore-keys: kolk-
      - run: make race
  campaign:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 360 # the most that a job may take, so there are several
    strategy:
      fail-fast: false
      matrix:
        include:
          - checks: properties,slowrace,simulate-commands,simulate-kafka,fuzz,cutovers,plans,starts,damage
          - checks: simulate-fixed,simulate-faults,simulate-repeats,simulate-bugs
          - checks: chaos,chaos-3,chaos-link,backlog,smoke,soak,bank
          - checks: upgrade,oldexamples,mixed,brokers,platforms,oldoffsets
          - checks: installs,tutorial,examples,page,measuring,drills,savepoints,reconcile,cdc,sink
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade test builds the releases
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-python@v5 # reads .python-version
      - uses: actions/cache@v4
        with:
          path: ~/.cache/kolk # KOLK_CACHE: jars and DuckDB
          key: kolk-${{ github.job }}-${{ hashFiles('integration/**/pom.xml', 'integration/kafka/*.go') }}
          restore-keys: kolk-
      - uses: mamba-org/setup-micromamba@v2
        if: contains(matrix.checks, 'platforms')
      - run: make campaign ONLY=${{ matrix.checks }}
        timeout-minutes: 345 # leaves time for the logs
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: campaign-${{ strategy.job-index }}
          path: .campaign
          include-hidden-files: true
  short:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - if: runner.os == 'Linux'
        run: make short
      - run: go test -tags scenarios ./...
      - run: go test -C examples ./...
  newest-dependencies: # a user's go.mod may raise them
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: go get github.com/dgraph-io/{badger/v4,ristretto/v2}@latest github.com/twmb/franz-go{,/pkg/kadm,/pkg/kfake}@latest
      - run: .ci/each go mod tidy
      - run: KOLKTEST_LONG=1 go test -tags scenarios -timeout 30m ./...
      - run: go test -C examples ./...
  vulncheck:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: make vulncheck
