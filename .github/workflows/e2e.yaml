name: e2e
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
# A push to a pull request cancels its earlier run. Any other run has a group of its own.
concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true
jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        # The upgrade test builds the last release.
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - uses: azure/setup-helm@v5
      # The suite reuses the cluster of this name.
      - uses: helm/kind-action@v1.15.2
        with: { cluster_name: leasehold, config: harness/kind/three-nodes.yaml }
      - run: npm ci
      - run: npm run e2e -- --kind
