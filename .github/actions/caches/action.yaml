name: Caches
description: Keeps the output of cargo and Go, and the tools of the tests, between runs.
inputs:
  name:
    description: Jobs with the same name share their caches.
    required: true
runs:
  using: composite
  steps:
    - uses: Swatinem/rust-cache@v2
      with:
        shared-key: ${{ inputs.name }}
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cache/go-build
          ~/go/pkg/mod/cache/download
        key: go-${{ inputs.name }}-${{ hashFiles('crates/xtask/src/tools/**', '**/go.mod') }}
    # Each sample of the gate adds other tools, and a saved cache cannot change. So each run saves its own.
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cache/holdfast/tools
          ~/.cache/holdfast/releases
        key: tools-${{ inputs.name }}-${{ hashFiles('crates/xtask/src/tools/**') }}-${{ github.run_id }}
        restore-keys: tools-${{ inputs.name }}-${{ hashFiles('crates/xtask/src/tools/**') }}-
