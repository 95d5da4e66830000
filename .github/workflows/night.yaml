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
