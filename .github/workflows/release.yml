# On a tag such as v0.3.0, this pushes the controller's image, and attaches the wheel, the chart and the site to a GitHub release.
# CONTRIBUTING.md, "Releases", has the repository's settings.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build: # installs packages, so it has no credentials
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    outputs:
      image: ${{ steps.names.outputs.image }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests run a released commit, and are skipped without it
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - name: Check the tag, and name the image
        id: names
        env:
          REGISTRY: ${{ vars.IMAGE_REGISTRY }}
        run: |
          version=$(python3 -c 'import tomllib; print(tomllib.load(open("pyproject.toml", "rb"))["project"]["version"])')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but pyproject.toml has the version $version. Correct one of them."
            exit 1
          fi
          if [ -z "$REGISTRY" ]; then
            echo "::error::Set the repository variable IMAGE_REGISTRY to the host name of the image's registry."
            exit 1
          fi
          echo "image=$REGISTRY/${GITHUB_REPOSITORY,,}:$version" >>"$GITHUB_OUTPUT" # an image's name has no capitals
      - run: make test
      - name: Build the wheel
        run: .venv/bin/pip wheel --no-deps --no-build-isolation --wheel-dir dist/assets .
      - name: Build the site
        run: |
          make docs
          tar --create --gzip --file "dist/assets/bluegreen-manual-${GITHUB_REF_NAME#v}.tar.gz" --directory build site
      - name: Build the chart, with the image as its default
        env:
          IMAGE: ${{ steps.names.outputs.image }}
        run: |
          cp --recursive deploy/chart build/chart
          sed --in-place "s|^image: .*|image: $IMAGE|" build/chart/values.yaml
          helm package build/chart --destination dist/assets
      - name: Build the image
        env:
          IMAGE: ${{ steps.names.outputs.image }}
        run: |
          docker build --file deploy/Containerfile --tag "$IMAGE" .
          docker run --rm "$IMAGE" --version
          docker save --output dist/image.tar "$IMAGE"
      - name: Write the checksums and the release notes
        run: |
          (cd dist/assets && sha256sum bluegreen-* >SHA256SUMS)
          awk -v heading="## ${GITHUB_REF_NAME#v}" '/^## /{keep = $0 == heading; next} keep' CHANGELOG.md |
            sed "s|](docs/|]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/|g" >dist/notes.md
          if [ ! -s dist/notes.md ]; then
            echo "::error::Add a section for ${GITHUB_REF_NAME#v} to CHANGELOG.md."
            exit 1
          fi
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: dist

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - name: Refuse to replace a published version
        run: |
          if gh release view "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" >/dev/null 2>&1; then
            echo "::error::The release $GITHUB_REF_NAME exists. Publish a change under a new version."
            exit 1
          fi
      - name: Push the image # first, because the chart refers to it
        env:
          IMAGE: ${{ needs.build.outputs.image }}
          USERNAME: ${{ vars.REGISTRY_USERNAME }} # GitHub would drop the output `image` if it contained a secret
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          docker load --input image.tar
          docker login "${IMAGE%%/*}" --username "$USERNAME" --password-stdin <<<"$PASSWORD"
          docker push "$IMAGE"
      - name: Create the release
        run: gh release create "$GITHUB_REF_NAME" assets/* --repo "$GITHUB_REPOSITORY" --verify-tag --notes-file notes.md
