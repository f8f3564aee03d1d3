import { once } from 'node:events';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { connectionTo, embeddedConnectionPath } from './connection.ts';
import type { Started } from './server-thread.ts';

/**
 * For vitest's `globalSetup`: starts one embedded API server per test run, as a substitute for a real API server. All
 * clients use the admin token, and there are no client certificates. The server runs in its own thread, because vitest
 * keeps the main thread busy.
 */
export default async function setup(): Promise<() => Promise<void>> {
  const thread = new Worker(new URL('server-thread.ts', import.meta.url));
  const [server] = (await once(thread, 'message')) as [Started];
  const directory = dirname(embeddedConnectionPath);
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const kubeconfigPath = join(directory, 'kubeconfig');
  await writeFile(kubeconfigPath, server.kubeconfig);
  const connection = connectionTo(server, kubeconfigPath);
  await writeFile(embeddedConnectionPath, JSON.stringify(connection));
  return async () => {
    await thread.terminate();
    await rm(directory, { recursive: true });
  };
}
