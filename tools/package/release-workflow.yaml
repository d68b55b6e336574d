# A template for GitHub Actions: copy it to .github/workflows/. actionlint accepts it; it has never run.
# A tag such as v1.2.3 makes a draft of a release, with the files of tools/package/release.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  linux:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - run: sudo make deps
      - run: make check

  # macOS is for development only, so the release does not wait for this job.
  macos:
    runs-on: macos-15
    steps:
      - uses: actions/checkout@v4
      - run: brew install make autoconf pkgconf libevent zstd lz4 snappy mbedtls@3 sqlite check librdkafka openssl@3 kcat
      - run: |
          brew=$(brew --prefix)
          export CPATH="$brew/opt/mbedtls@3/include:$brew/opt/sqlite/include:$brew/include"
          export LIBRARY_PATH="$brew/opt/mbedtls@3/lib:$brew/opt/sqlite/lib:$brew/lib"
          export PATH="$brew/opt/make/libexec/gnubin:$PATH"
          make check

  files:
    needs: linux
    runs-on: ubuntu-24.04
    container: debian:bookworm
    permissions:
      contents: write
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates gh git make python3-pip
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - run: make deps && tools/package/release build/files
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes-file NEWS build/files/*
        env:
          GH_TOKEN: ${{ github.token }}
