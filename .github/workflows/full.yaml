# Runs the full tier as the jobs that .ci/run lists, for the other workflows.
name: full
on:
  workflow_call:
    inputs:
      jobs: { type: string, required: true, description: 'nightly or all' }
      new-seeds: { type: boolean, default: false, description: Take the seeds from the date. }
permissions:
  contents: read
jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
      seed: ${{ steps.date.outputs.seed }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - id: list
        # Naming the shell enables pipefail.
        shell: bash
        env:
          JOBS: ${{ inputs.jobs }}
        run: |
          names=$(.ci/run --jobs "$JOBS" | jq --null-input --raw-input --compact-output '[inputs]')
          echo "jobs=$names" >> "$GITHUB_OUTPUT"
      # Each day has 10,000 seeds, and no step uses that many. A rerun of failed jobs keeps this output.
      - id: date
        if: inputs.new-seeds
        run: date -u +seed=%y%m%d0000 | tee -a "$GITHUB_OUTPUT" "$GITHUB_STEP_SUMMARY"

  job:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.plan.outputs.jobs) }}
    uses: ./.github/workflows/job.yaml
    with:
      job: ${{ matrix.job }}
      seed: ${{ needs.plan.outputs.seed }}

  ledger:
    needs: job
    # The nightly jobs leave out most tests.
    if: inputs.jobs == 'all'
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 26, package-manager-cache: false }
      - uses: actions/download-artifact@v8
        with: { pattern: 'ledger-*', path: ledgers }
      - run: npm run test:ledger -- ledgers/*/ledger
