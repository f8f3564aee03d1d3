# Runs the first tier or one job of the full tier, for the other workflows.
name: job
on:
  workflow_call:
    inputs:
      job: { type: string, default: '', description: The default is the first tier. }
      seed: { type: string, default: '', description: The default is the fixed seed. }
permissions:
  contents: read
jobs:
  run:
    # A fixed release, because .ci/install names its packages, such as qemu-user-static.
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        # The compatibility tests build the last release.
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 26, package-manager-cache: false }
      - uses: actions/setup-go@v7
        with: { go-version-file: clients/go/go.mod, cache: false }
      - uses: ./.github/actions/setup-languages
      - uses: mamba-org/setup-micromamba@v3
      # Pushes to main fill the cache for pull requests. The full tier, and so a release, builds everything itself.
      - if: inputs.job == ''
        uses: actions/cache@v6
        with:
          path: |
            ${{ runner.temp }}/cache/leasehold/*
            !${{ runner.temp }}/cache/leasehold/clients
            !${{ runner.temp }}/cache/leasehold/conda
          key: >-
            programs-ubuntu-24.04-${{ hashFiles('harness/**/go.*', 'harness/**/*.go',
            'harness/*/binaries.ts', 'harness/cluster/go-build.ts', 'harness/packages/*/package-lock.json',
            'harness/util/release*.ts', 'test/cluster/**/go.*', 'test/cluster/**/*.go') }}
      # A local node needs root, and git accepts only a clone of the same user.
      - run: |
          mkdir -p "$RUNNER_TEMP/cache"
          sudo chown -R root . "$RUNNER_TEMP/cache"
      - name: .ci/run
        env:
          JOB: ${{ inputs.job }}
          SEED: ${{ inputs.seed }}
        run: |
          # sudo would replace JAVA_HOME with the runner's older default, which Maven prefers to the PATH.
          sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" "XDG_CACHE_HOME=$RUNNER_TEMP/cache" LEASEHOLD_LOCAL_BASES=0 \
            "LEASEHOLD_TEST_SEED=$SEED" "LEASEHOLD_TEST_LEDGER=$RUNNER_TEMP/ledger" \
            .ci/run ${JOB:+--job "$JOB"}
      # The actions save the cache and clean up without root.
      - if: always()
        run: sudo chown -R "$USER" . "$RUNNER_TEMP/cache"
      - if: inputs.job != ''
        uses: actions/upload-artifact@v7
        with:
          name: ledger-${{ inputs.job }}
          path: ${{ runner.temp }}/ledger
          # Some jobs do not run Vitest.
          if-no-files-found: ignore
          overwrite: true
