name: Night
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  full-gate:
    uses: ./.github/workflows/gate.yaml
    with:
      full: true
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/tools
      - name: Look for known vulnerabilities in the dependencies
        run: |
          micromamba create --yes --prefix "$RUNNER_TEMP/deny" --channel conda-forge cargo-deny=0.19.0
          "$RUNNER_TEMP/deny/bin/cargo-deny" --all-features check --config .config/deny.toml advisories
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/tools
      - uses: ./.github/actions/caches
        with:
          name: soak
      - name: Try new seeds and inputs
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" TESTS_SKIP_NOTHING=1 cargo xtask soak --minutes 120
      - name: Give root's files to the user that saves them
        if: ${{ !cancelled() }}
        run: |
          for directory in target ~/.cargo ~/.cache ~/go; do
            [ ! -d "$directory" ] || sudo chown --recursive "$USER" "$directory"
          done
      - name: Keep the findings of the fuzzers
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: soak
          path: target/soak
          if-no-files-found: ignore
