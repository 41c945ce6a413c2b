# A GitHub Actions workflow: lint the manifests in each pull request, and release each commit on main.
# Copy it to .github/workflows/. It expects a copy of bluegreen, such as a Git submodule, in vendor/bluegreen.
name: Release

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  lint:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
        with: {submodules: true, persist-credentials: false}
      - uses: actions/setup-python@v5
        with: {python-version: "3.14"}
      - uses: ./vendor/bluegreen
        with:
          command: lint
          files: deploy/
          namespace: shop

  release:
    if: github.event_name == 'push'
    needs: lint # and the job that builds and pushes the image
    runs-on: ubuntu-24.04
    environment: production
    # A newer commit waits for the running release instead of cancelling it.
    concurrency: {group: release-shop, cancel-in-progress: false}
    timeout-minutes: 30 # longer than timeout and rollback-timeout together
    steps:
      - uses: actions/checkout@v4
        with: {submodules: true, persist-credentials: false}
      - uses: actions/setup-python@v5
        with: {python-version: "3.14"}
      - name: Log in to the cluster
        env:
          CONTENT: ${{ secrets.KUBECONFIG }}
        run: |
          (umask 077 && printf '%s\n' "$CONTENT" >"$RUNNER_TEMP/kubeconfig")
          echo "KUBECONFIG=$RUNNER_TEMP/kubeconfig" >>"$GITHUB_ENV"
      - id: release
        uses: ./vendor/bluegreen
        with:
          files: deploy/
          namespace: shop
          image: registry.example/shop:${{ github.sha }}
          timeout: 1200
          rollback-timeout: 300
          reports: release.html
      - name: Print the revision
        env:
          REVISION: ${{ steps.release.outputs.stable-revision }}
        run: echo "Released $REVISION"
      - uses: actions/upload-artifact@v4
        if: always()
        with: {name: release-report, path: release.html}
