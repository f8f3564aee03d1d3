/** The baseline's controller. When its watch shows that a Pod has ended, it sends two prepared writes. */
import { serve } from '../../harness/process/worker.ts';
import { BareClient } from '../support/bare-client.ts';

export interface PreparedHandover {
  readonly lease: { readonly path: string; readonly body: string };
  readonly pod: { readonly path: string; readonly body: string };
}

const client = new BareClient();
let prepared: PreparedHandover | undefined;

async function handOver({ lease, pod }: PreparedHandover): Promise<void> {
  await client.send('PUT', lease.path, lease.body);
  await client.send('PATCH', pod.path, pod.body, 'merge-patch+json');
}

serve({
  watch: async (pods: string) => {
    await client.follow(`${pods}?watch=true`, (chunk) => {
      if (!prepared || !chunk.includes('"phase":"Succeeded"')) return;
      void handOver(prepared);
      prepared = undefined;
    });
  },
  prepare: (next: PreparedHandover) => {
    prepared = next;
  },
  stop: () => {
    client.close();
    return Promise.resolve();
  },
});
