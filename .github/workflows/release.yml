# Makes a release from a tag such as v0.4.0: packages, archives, the playground, checksums and the container image.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/ci.yml

  packages:
    needs: checks
    runs-on: ubuntu-latest
    timeout-minutes: 45
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/set-up
      - name: The tag names the version of the packages
        run: test "$GITHUB_REF_NAME" = "v$(node --print 'require("./package.json").version')"
      - name: Install nfpm
        run: mkdir "$RUNNER_TEMP/tools" && tests/deployment/operations/install.sh "$RUNNER_TEMP/tools" nfpm && echo "$RUNNER_TEMP/tools" >> "$GITHUB_PATH"
      - run: npm run release:address
      - run: npm run release:linux
      - run: npm run playground
      - name: Checksums
        working-directory: release
        run: sha256sum -- * > ../SHA256SUMS && mv ../SHA256SUMS .
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release/
          if-no-files-found: error
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          # The notes are the chapter of this version.
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { is_ours = $2 == version } is_ours' CHANGELOG.md > "$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "tskeeper ${GITHUB_REF_NAME#v}" --notes-file "$RUNNER_TEMP/notes.md" release/*

  image:
    needs: packages
    runs-on: ubuntu-latest
    timeout-minutes: 45
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
      # The last stage of the Dockerfile runs commands, so the other platform needs an emulator.
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - name: Build and push
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          # Names of images have no capital letters.
          image="ghcr.io/${GITHUB_REPOSITORY,,}"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          docker buildx build --file docker/Dockerfile --platform linux/amd64,linux/arm64 --build-arg "TSKEEPER_COMMIT=$GITHUB_SHA" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --tag "$image:${GITHUB_REF_NAME#v}" --tag "$image:latest" --push .
