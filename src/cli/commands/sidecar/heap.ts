import { losesDescriptorsOnExec } from '../../../supervisor/descriptors.ts';

const SEMI_SPACE_FLAG = '--max-semi-space-size=2';

/**
 * Keeps V8's heap small, because a sidecar runs in every Pod. By default, a busy one keeps the memory of released locks.
 * `--optimize-for-size` would save a little more memory, but costs more CPU time.
 *
 * V8 reads the size of its young generation only at its start, so this function restarts the process by `execve`. Call
 * it before anything else. `NODE_OPTIONS` in the image would also affect the applications that use it as their base.
 */
export function limitHeap(): void {
  if (!hasSemiSpaceFlag() && canRestart()) {
    const { execPath, execArgv, argv, env } = process;
    process.execve?.(execPath, [execPath, SEMI_SPACE_FLAG, ...execArgv, ...argv.slice(1)], env);
  }
  process.getBuiltinModule('node:v8').setFlagsFromString('--heap-growing-percent=20');
}

/** True after the restart, or if the user has chosen a size. */
function hasSemiSpaceFlag(): boolean {
  const options = [process.env.NODE_OPTIONS ?? '', ...process.execArgv];
  return options.some((option) => /--max[-_]semi[-_]space[-_]size/.test(option));
}

function canRestart(): boolean {
  const isNode = !('bun' in process.versions || 'deno' in process.versions);
  // Node's permission model may forbid `execve`.
  const isRestricted = 'permission' in process;
  return isNode && !isRestricted && process.platform !== 'win32' && !losesDescriptorsOnExec();
}
