/**
 * A host program that holds a lock with `releaseOnSignals`, and handles SIGTERM in a way that a framework would.
 *
 * Arguments: the kubeconfig, the name of the lock, and `exits`, `awaits-close` or `worker`.
 */
import { once } from 'node:events';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { connect } from '../../../src/index.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';

const argv = process.argv.slice(2);
const [kubeconfig = '', name = '', host = ''] = argv;

if (host === 'worker' && isMainThread) {
  const worker = new Worker(import.meta.filename, { argv });
  process.once('SIGTERM', () => worker.postMessage('close'));
} else {
  const leasehold = await connect({ kubeconfig, ttl: LONG_TTL, releaseOnSignals: true });
  await leasehold.lock(name).acquire();
  const stopped = parentPort
    ? once(parentPort, 'message')
    : new Promise((resolve) => process.once('SIGTERM', resolve));
  process.stdout.write('holds\n');
  await stopped;
  if (host !== 'exits') await leasehold.close();
  process.exit();
}
