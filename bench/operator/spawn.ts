import { spawn, type ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const program = join(import.meta.dirname, '../../dist/cli/main.js');

/**
 * The operator's heap limits under the Helm chart. In a Pod, Node.js derives the old space size from the memory limit.
 * Here the size must be set explicitly.
 */
export const nodeOptions = '--max-semi-space-size=4 --max-old-space-size=256';

/** Starts the built `leasehold operator`. `port` resolves with the port of its metrics and probes. */
export function spawnOperator(
  kubeconfig: string,
  ...flags: readonly string[]
): { readonly child: ChildProcess; readonly port: Promise<string> } {
  const child = spawn('node', [program, 'operator', '--port', '0', ...flags], {
    env: { PATH: process.env.PATH, KUBECONFIG: kubeconfig, NODE_OPTIONS: nodeOptions },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  return { child, port: portOf(child.stdout) };
}

async function portOf(output: NodeJS.ReadableStream): Promise<string> {
  const lines = createInterface({ input: output });
  return new Promise((resolve, reject) => {
    lines.on('line', (line) => {
      // A warning or an error of the operator may explain a bad result.
      if (/^\{"level":[4-6]0,/.test(line)) console.error(line);
      const port = /"event":"started","port":(\d+)/.exec(line)?.[1];
      if (port !== undefined) resolve(port);
    });
    lines.on('close', () => {
      reject(new Error('the operator has ended'));
    });
  });
}
