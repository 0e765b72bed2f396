# Publishes a tag vVERSION: archives and checksums as a release, the image and the chart in the registry of this
# repository, and the site on GitHub Pages. This workflow passes actionlint, but has not run on a hosting service.
#
# In the settings of the repository, choose GitHub Actions as the source of Pages, and let tags `v*` deploy to the
# environment github-pages.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yaml

  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # The build environment of deploy/image/Containerfile.
    container: rust:1.100-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: cargo xtask dist
        env:
          SOURCE_COMMIT: ${{ github.sha }}
      # `publish` packages the chart and writes the checksums again, for all architectures.
      - uses: actions/upload-artifact@v7
        with:
          name: dist-${{ matrix.runner }}
          if-no-files-found: error
          path: |
            target/dist-artifacts/*.tar.gz
            target/dist-artifacts/*.oci.tar

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: dist-*
          merge-multiple: true
          path: target/dist-artifacts
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: cargo xtask publish "ghcr.io/$GITHUB_REPOSITORY" --github-release "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}

  site:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: cargo xtask docs --source-url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME"
      - uses: actions/upload-pages-artifact@v5
        with:
          path: target/site
      - uses: actions/deploy-pages@v5
        id: deploy
