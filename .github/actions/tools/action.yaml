name: Tools
description: Installs the compilers and micromamba.
runs:
  using: composite
  steps:
    # The compiler profile fits only the version that recorded it.
    - shell: bash
      run: |
        rustup toolchain install 1.95.0 --profile minimal --component clippy,rustfmt
        rustup default 1.95.0
    - uses: actions/setup-go@v5
      with:
        go-version: "1.26"
        cache: false
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
