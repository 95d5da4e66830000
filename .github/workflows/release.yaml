# For a tag vVERSION: pushes the images to the packages of this repository, and attaches everything else to
# a release.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  gate:
    uses: ./.github/workflows/gate.yaml
  release:
    needs: gate
    runs-on: ubuntu-24.04
    # Its C compiler and packages are part of what makes a release reproducible.
    container: rust:1.95.0-bookworm
    timeout-minutes: 180
    defaults:
      run:
        shell: bash
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v4
        with:
          # Tests build earlier releases from git.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/tools
      - name: Check the tag
        run: grep --line-regexp --fixed-strings "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup component add llvm-tools
          rustup target add aarch64-unknown-linux-gnu
          dpkg --add-architecture arm64
          apt-get update
          apt-get install --yes crossbuild-essential-arm64 gh
      - name: Build and publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          export DOCKER_CONFIG=$RUNNER_TEMP
          login=$(printf %s "$GITHUB_ACTOR:$GH_TOKEN" | base64 --wrap 0)
          printf '{"auths": {"ghcr.io": {"auth": "%s"}}}' "$login" >"$DOCKER_CONFIG/config.json"
          cargo xtask release --complete --push --registry "ghcr.io/${GITHUB_REPOSITORY,,}" \
            --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes "target/release-${GITHUB_REF_NAME#v}"/*
