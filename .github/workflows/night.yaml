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
