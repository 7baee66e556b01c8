# A tag such as v0.1.0 makes a release: program, packages and papers, an image, and the library that shops depend on. Each is attested, so
# that `gh attestation verify` tells where it comes from. The repository's settings name the registry of the image (REGISTRY, IMAGE).
name: Release
on:
  push:
    tags: ["v*"]
permissions: {}
env:
  # The pinned image supplies Debian and rustup. Each job installs this compiler.
  RUSTUP_TOOLCHAIN: "1.100"
concurrency:
  group: release
  cancel-in-progress: false

jobs:
  test:
    name: Test
    runs-on: ubuntu-24.04
    container:
      image: rust:1.95-bookworm@sha256:6258907abe69656e41cd992e0b705cdcfabcbbe3db374f92ed2d47121282d4a1
      # The first process must reap the servers that tests kill, and PostgreSQL needs more than 64 MB of shared memory.
      options: --init --shm-size 1g
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
          fetch-depth: 0 # for the last release
      - name: Let Git read the checkout, which has another owner than the container's user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: make test
      - run: make test-all PARTS="statements promises postgres_shops model api upgrade ledger"
      - run: make test-ci PARTS=faults

  # Not part of `make check`, because new advisories appear without a commit, and their database needs the network.
  advisories:
    name: Check advisories
    runs-on: ubuntu-24.04
    container: rust:1.95-bookworm@sha256:6258907abe69656e41cd992e0b705cdcfabcbbe3db374f92ed2d47121282d4a1
    timeout-minutes: 20
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: scripts/check-advisories

  build:
    name: Build for ${{ matrix.machine }}
    strategy:
      matrix:
        include:
          - { machine: x86_64, runner: ubuntu-24.04 }
          - { machine: aarch64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    # Debian 12, whatever the runner has: the program runs on systems whose C library is as old as this one's, or newer.
    container: rust:1.95-bookworm@sha256:6258907abe69656e41cd992e0b705cdcfabcbbe3db374f92ed2d47121282d4a1
    timeout-minutes: 60
    permissions:
      contents: read
      id-token: write # to sign the attestation
      attestations: write # to keep it
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - name: Let Git read the checkout, which has another owner than the container's user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: scripts/package all
      - name: The tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(target/dist/overdue --version | cut -d' ' -f2)"
      - uses: actions/attest-build-provenance@977bb373ede98d70efdf65b84cb5f73e068dcc2a # v3.0.0
        with:
          subject-checksums: target/dist/SHA256SUMS
      - name: Keep the rights of the image's files
        run: tar -C target/dist -cf target/dist/root.tar root
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: dist-${{ matrix.machine }}
          path: |
            target/dist/root.tar
            target/dist/*.deb
            target/dist/*.tar.gz
            target/dist/overdue.cdx.json
            target/dist/SHA256SUMS

  # Not in a container, because `overdue setup` needs systemd.
  install:
    name: Install on ${{ matrix.machine }}
    needs: build
    strategy:
      matrix:
        include:
          - { machine: x86_64, runner: ubuntu-24.04 }
          - { machine: aarch64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          name: dist-${{ matrix.machine }}
          path: dist
      - run: sudo apt-get update
      - run: sudo tests/deploy/setup/try-package.sh dist/*.deb

  # What can write to others compiles nothing: the image is made of what has been built.
  publish:
    name: Publish
    needs: [test, advisories, install]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write # to make the release
      packages: write # to push the image
      id-token: write # to sign the attestation
      attestations: write # to keep it
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          pattern: dist-*
          path: dist
      - name: Build and push the image
        id: image
        env:
          REGISTRY: ${{ vars.REGISTRY }}
          IMAGE: ${{ vars.REGISTRY }}/${{ vars.IMAGE }}
          USER: ${{ github.actor }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          version=${GITHUB_REF_NAME#v}
          printf %s "$PASSWORD" | docker login "$REGISTRY" --username "$USER" --password-stdin
          for machine in x86_64:amd64 aarch64:arm64; do
            program=program-${machine#*:}
            mkdir -p "$program/out"
            tar -C "$program/out" -xf "dist/dist-${machine%:*}/root.tar"
            docker buildx build --file deploy/docker/Dockerfile --build-context "program=$program" --platform "linux/${machine#*:}" --push \
              --build-arg "VERSION=$version" --build-arg "REVISION=$GITHUB_SHA" --tag "$IMAGE:$version-${machine#*:}" .
          done
          # One name for both machines.
          docker buildx imagetools create --tag "$IMAGE:$version" "$IMAGE:$version-amd64" "$IMAGE:$version-arm64"
          echo "digest=$(docker buildx imagetools inspect "$IMAGE:$version" --format '{{printf "%s" .Manifest.Digest}}')" >>"$GITHUB_OUTPUT"
      - uses: actions/attest-build-provenance@977bb373ede98d70efdf65b84cb5f73e068dcc2a # v3.0.0
        with:
          subject-name: ${{ vars.REGISTRY }}/${{ vars.IMAGE }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
      - name: Make the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          mkdir release
          for machine in x86_64 aarch64; do
            mv dist/dist-$machine/*.deb dist/dist-$machine/*.tar.gz release/
            mv dist/dist-$machine/overdue.cdx.json "release/overdue-$machine.cdx.json"
          done
          (cd release && sha256sum -- * >SHA256SUMS)
          gh release view "$GITHUB_REF_NAME" >/dev/null ||
            gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md."
          gh release upload "$GITHUB_REF_NAME" --clobber release/*

  library:
    name: Publish the library
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: read
      id-token: write # to get a token that lasts for this job
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: rust-lang/crates-io-auth-action@c6f97d42243bad5fab37ca0427f495c86d5b1a18 # v1.0.5
        id: registry
      # `make test-deploy` has built the packages. Here nothing of others runs beside the token.
      - run: cargo publish --no-verify --package overdue-order --package overdue-trace --package overdue-outbox
        env:
          CARGO_REGISTRY_TOKEN: ${{ steps.registry.outputs.token }}
