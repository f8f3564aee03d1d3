import { EXIT } from '../../src/cli-runtime/exit-codes.ts';

const MEANINGS: Readonly<Record<keyof typeof EXIT, string>> = {
  unhealthy: '`doctor` found an error',
  usage: 'wrong usage, or `exec` or `elect` with a command on Windows',
  noSuchName: 'there is no Lease, lock or workload of that name',
  unreachable: 'a server cannot be reached, or it is unknown whether a write was applied',
  internal:
    'unexpected response, others use different `--permits`, or not all locks of a revoked session could be freed',
  system: '`elect --http`, `server`, `sidecar`, `operator`, `dev`: the port cannot be used',
  unusable: 'the Lease is something else, or the namespace cannot be used',
  file: '`dev`: the state or the kubeconfig cannot be read or written',
  taken: '`exec --try` or `reserve --try`: the lock is taken',
  timeout: '`--timeout` passed without the lock, or the leader has not resigned',
  forbidden: 'not permitted, or not authenticated',
  configuration:
    'the kubeconfig is missing or wrong, or in a Pod names another cluster or namespace',
  lost: 'the lock or the leadership was lost, and the command was terminated; or a waiting `reserve` was cancelled or lost its session',
  declined: 'not confirmed, so nothing was changed',
  unchanged: 'nothing was changed: the state has changed since the plan was shown',
  notExecutable: 'the command to run cannot be executed',
  notFound: 'the command to run was not found',
};

/** Returns each exit code with its meaning, as the rows of a table. */
export function exitCodeRows(): string[][] {
  const names = Object.keys(EXIT) as (keyof typeof EXIT)[];
  return [
    ['0', 'done, or a dry run'],
    ...names.map((name) => [String(EXIT[name]), MEANINGS[name]]),
    ['128+n', 'terminated by signal n'],
  ];
}
