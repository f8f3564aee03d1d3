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

/** Those of a demo that has ended by itself are gone at once; those of a killed one soon. */
export async function nothingIsLeft(
  directory: string,
  pids: readonly number[],
  port: number,
): Promise<void> {
  await eventually('all processes to be gone', () => !pids.some(isAlive));
  await eventually('all files to be gone', async () => (await readdir(directory)).length === 0);
  expect(await isOpen(port)).toBe(false);
}
