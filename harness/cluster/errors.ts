/** No API server can be had on this machine: there is no binary and none could be built. */
export class ClusterUnavailableError extends Error {
  readonly code = 'CLUSTER_UNAVAILABLE';
  override readonly name = 'ClusterUnavailableError';
}

/** A process of the cluster did not start, or died while it was being waited for. */
export class ClusterProcessError extends Error {
  readonly code = 'CLUSTER_PROCESS';
  override readonly name = 'ClusterProcessError';
}

/** Runs a command of this repository, which says in one line what its user can mend. */
export async function runMain(main: () => Promise<void>): Promise<void> {
  try {
    await main();
  } catch (error) {
    const expected =
      error instanceof ClusterUnavailableError ||
      error instanceof ClusterProcessError ||
      error instanceof TypeError;
    process.stderr.write(`${expected ? error.message : String((error as Error).stack)}\n`);
    process.exitCode = 1;
  }
}
