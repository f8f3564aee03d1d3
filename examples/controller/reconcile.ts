import { setTimeout } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Leadership } from 'leasehold';
import { type Greeting, updateStatus } from './greetings.ts';

export async function reconcile(greeting: Greeting, { signal, fence }: Leadership): Promise<void> {
  const { namespace, name, generation } = greeting.metadata;
  const log = (event: string) =>
    console.log(JSON.stringify({ at: Date.now(), event, namespace, name, fence: String(fence) }));

  log('reconcile-started');
  try {
    await setTimeout(100, undefined, { signal }); // replace this with your idempotent work
    const status = { message: `Hello, ${greeting.spec.name}!`, observedGeneration: generation };
    if (isDeepStrictEqual(status, greeting.status)) return;
    await updateStatus({ ...greeting, status }, signal);
  } finally {
    log('reconcile-ended');
  }
}
