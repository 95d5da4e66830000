name: Gate
on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:
    inputs:
      full:
        type: boolean
        default: false
permissions:
  contents: read
jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.full && 360 || 90 }}
    steps:
      - uses: actions/checkout@v4
        with:
          # Tests build earlier releases from git.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/tools
      - uses: ./.github/actions/caches
        with:
          name: ${{ inputs.full && 'full' || 'gate' }}
      - name: Run the gate
        env:
          FULL: ${{ inputs.full && '--full' || '' }}
        run: |
          # Docker's firewall drops what the local Kubernetes forwards.
          sudo iptables --policy FORWARD ACCEPT
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" bash .ci/run ${FULL:+"$FULL"}
      - name: Give root's files to the user that saves them
        if: ${{ !cancelled() }}
        run: |
          for directory in target ~/.cargo ~/.cache ~/go; do
            [ ! -d "$directory" ] || sudo chown --recursive "$USER" "$directory"
          done
