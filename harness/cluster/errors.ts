/** No API server is available on this machine: the binary is missing and could not be built. */
export class ClusterUnavailableError extends Error {
  readonly code = 'CLUSTER_UNAVAILABLE';
  override readonly name = 'ClusterUnavailableError';
}

/** A process of the cluster did not become ready in time, or exited during its startup. */
export class ClusterProcessError extends Error {
  readonly code = 'CLUSTER_PROCESS';
  override readonly name = 'ClusterProcessError';
}

/** Runs a command-line script. Prints only the message for errors that the user can fix, and the stack for others. */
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
