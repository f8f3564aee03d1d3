import { readdir } from 'node:fs/promises';
import { connect as connectTo } from 'node:net';
import { expect } from 'vitest';
import { eventually, isAlive } from '../../../harness/process/program.ts';

export function isOpen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connectTo(port, '127.0.0.1');
    socket.on('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
  });
}

/**
 * Waits until the demo's processes and files are gone, and then checks that the port of the demo's API server is
 * closed. The wait is necessary because a killed demo is cleaned up with a short delay.
 */
export async function expectNoLeftovers(
  directory: string,
  pids: readonly number[],
  port: number,
): Promise<void> {
  await eventually('all processes to be gone', () => !pids.some(isAlive));
  await eventually('all files to be gone', async () => (await readdir(directory)).length === 0);
  expect(await isOpen(port)).toBe(false);
}
