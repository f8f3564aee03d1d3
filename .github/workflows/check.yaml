name: check
on:
  push:
    branches: [main]
  pull_request:
  # The jobs that take a seed run nightly, and all jobs on Sundays. New advisories also appear without a commit.
  schedule:
    - cron: '17 4 * * 1-6'
    - cron: '17 4 * * 0'
permissions:
  contents: read
# A push to a pull request cancels its earlier run. Any other run has a group of its own.
concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true
jobs:
  first:
    if: github.event_name != 'schedule'
    uses: ./.github/workflows/job.yaml

  full:
    if: github.event_name == 'schedule'
    uses: ./.github/workflows/full.yaml
    with:
      jobs: ${{ endsWith(github.event.schedule, ' 0') && 'all' || 'nightly' }}
      new-seeds: true

  # The bundled packages are devDependencies, so "npm audit --omit=dev" would check none of them.
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - run: npm ci
      - uses: anchore/scan-action@v7
        with: { sbom: dist/sbom.cdx.json, severity-cutoff: medium, output-format: table }
