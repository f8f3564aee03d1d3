import { SUPERVISE } from '../cli-runtime/programs.ts';

/**
 * The environment variable that saves `NODE_OPTIONS` for the command. The supervisor itself runs without those options.
 */
export const NODE_OPTIONS_OF_COMMAND = 'LEASEHOLD_RUN_NODE_OPTIONS';
/** This environment variable is set for a supervised lock server and for its supervisor. */
export const SUPERVISED_SERVER = 'LEASEHOLD_SUPERVISED_SERVER';
/**
 * Node flags that reduce the supervisor's memory use. The supervisor is idle
 * until the command exits, so it does not need V8's optimizing compilers. `--jitless` is not used because it disables
 * WebAssembly. `fetch` needs WebAssembly, and some kubeconfigs get their credentials with `fetch`.
 */
const NODE_ARGUMENTS = [
  '--no-warnings',
  '--no-opt',
  '--no-maglev',
  '--no-sparkplug',
  // Keep the compiled bytecode. The supervisor needs that code when the command dies, perhaps days later.
  '--no-flush-bytecode',
  '--optimize-for-size',
  '--max-semi-space-size=1',
];

/**
 * Replaces this process with the small supervisor program, by `execve`. The supervisor does not load the other CLI
 * commands. It also ignores `NODE_OPTIONS`, which may load a debugger or an agent for the command. This function
 * returns only if the platform has no `execve`.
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
