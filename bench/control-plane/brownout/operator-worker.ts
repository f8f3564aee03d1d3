/** Runs `leasehold operator` in this process, to count its connections without a proxy in between. */
import { subscribe } from 'node:diagnostics_channel';
import { pathToFileURL } from 'node:url';
import { serve } from '../../../harness/process/worker.ts';

let connections = 0;
subscribe('net.client.socket', () => (connections += 1));

serve({
  async start({ cli, flags }: { readonly cli: string; readonly flags: readonly string[] }) {
    process.argv = [process.execPath, cli, 'operator', ...flags];
    await import(pathToFileURL(cli).href);
  },
  connections: () => connections,
  stop: () => Promise.resolve(),
});
