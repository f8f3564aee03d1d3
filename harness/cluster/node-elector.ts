/**
 * A candidate of `@codedependant/kubernetes-leader-election` with its default name and times, which prints its events.
 * The arguments are the directory of the package set, and the namespace. It needs `KUBECONFIG`.
 */
import type { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { join } from 'node:path';

interface Library {
  readonly Elector: new (options: object) => EventEmitter & { start(): Promise<void> };
}

const [packages = '', namespace] = process.argv.slice(2);
const load = createRequire(join(packages, 'package.json'));
const { Elector } = load('@codedependant/kubernetes-leader-election') as Library;

// Without this variable, the library leads without a Lease. It still connects by the kubeconfig.
process.env.KUBERNETES_SERVICE_HOST = '127.0.0.1';
const elector = new Elector({ namespace, wait_for_leadership: true });
for (const event of ['leadership_acquired', 'leadership_lost', 'lease_renewed'])
  elector.on(event, () => console.log(event));
await elector.start();
console.log('campaign_ended');
