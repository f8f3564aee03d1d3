import { SUPERVISE } from '../cli-runtime/programs.ts';

/** Keeps the `NODE_OPTIONS` of the command while the supervisor runs without them. */
export const NODE_OPTIONS_OF_COMMAND = 'LEASEHOLD_RUN_NODE_OPTIONS';
/** Set for the supervisor of a lock server, and for the server itself. */
export const SUPERVISED_SERVER = 'LEASEHOLD_SUPERVISED_SERVER';
/**
 * The supervisor is idle for the whole life of the command and then runs once, so V8's optimizing compilers would only
 * use memory; `docs/decisions.md` has the measurement. `--jitless` is not possible: it disables WebAssembly, which
 * `fetch` needs for the credentials of some kubeconfigs.
 */
const NODE_ARGUMENTS = [
  '--no-warnings',
  '--no-opt',
  '--no-maglev',
  '--no-sparkplug',
  // Keep compiled code, as it is needed when the command dies, perhaps days later.
  '--no-flush-bytecode',
  '--optimize-for-size',
  '--max-semi-space-size=1',
];

/**
 * Replaces this process (`execve`) with the small supervisor program. That program does not load the other CLI
 * commands, and ignores `NODE_OPTIONS` that are meant for the command, such as a debugger or an agent. Returns only if
 * the platform cannot replace a process.
 */
export function becomeSupervisor(
  args: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): void {
  if (!process.execve || process.platform === 'win32') return;
  const { NODE_OPTIONS: options, ...env } = process.env;
  process.execve(
    process.execPath,
    [process.execPath, ...process.execArgv, ...NODE_ARGUMENTS, SUPERVISE, ...args],
    { ...env, ...variables, ...(options !== undefined && { [NODE_OPTIONS_OF_COMMAND]: options }) },
  );
}
