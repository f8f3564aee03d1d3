/**
 * A test application that is terminated by a signal, and catches none of the resulting errors. It has two clients. The
 * first client holds a lock and stops its work slowly. The second client waits for a lock, a latch and an election,
 * which never become available.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, untilAborted } from '../../../src/index.ts';
import { LONG_TERM, LONG_TTL } from '../../../harness/util/durations.ts';

const [kubeconfig = '', identity = '', option = '', endsAfter = '500'] = process.argv.slice(2);
const options = { kubeconfig, identity, ttl: LONG_TTL, [option]: true };
const [working, waiting] = [await connect(options), await connect(options)];
void waiting.lock('busy').run(() => undefined);
void waiting.lockAll([`${identity}-free`, 'busy']).acquire();
void waiting.latch('imported', { count: 1 }).wait();
void waiting.election('busy-election', LONG_TERM).acquire();
const held = await waiting.lock(`${identity}-held`).acquire();
held.signal.addEventListener('abort', () => void held.release());
await working.lock(`${identity}-work`).run(async ({ signal }) => {
  process.stdout.write('works\n');
  await untilAborted(signal);
  process.stdout.write('stops\n');
  await sleep(Number(endsAfter));
  process.stdout.write('stopped\n');
});
