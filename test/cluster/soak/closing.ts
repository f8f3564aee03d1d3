import { setTimeout as sleep } from 'node:timers/promises';
import { LONG_TERM, LONG_TTL } from '../../../harness/util/durations.ts';
import { connect } from '../../../src/index.ts';
import { ELECTION } from './protocol.ts';

/**
 * A test program that relies on `close()` for all cleanup. The program prints the resources that were active at three
 * times: before connecting, while working, and after `close()`. The program must then exit by itself, without
 * `process.exit()`.
 */
const kubeconfig = process.env.KUBECONFIG ?? '';
const taken = process.env.TAKEN ?? '';

/**
 * Lists the resources that keep the process alive. Stdio and file requests are ignored, because they become active at
 * unpredictable times.
 */
function active(): string[] {
  return process.getActiveResourcesInfo().filter((name) => !/^(Pipe|TTY|FSReq)/.test(name));
}

const before = active();
const sessionsInDoubt = new Set<string>();
const leasehold = await connect({
  kubeconfig,
  identity: 'closing',
  ttl: LONG_TTL,
  releaseOnSignals: true,
  onEvent: (event) => {
    if (event.type === 'void') sessionsInDoubt.add(event.session);
  },
});
// Start one operation of each kind, so that `close()` has to clean up all of them. The operations include held locks,
// waiting calls, a leader, a candidate, an observer, and `tryAcquire()`.
await leasehold.lock('held').acquire();
const refused = [leasehold.lock('held').acquire(), leasehold.lock(taken).acquire()];
const row = Array.from({ length: 20 }, (_, index) =>
  leasehold.lock(`${taken}-${index}`).acquire({ timeout: '1h' }),
);
const term = await leasehold.election(ELECTION, LONG_TERM).acquire();
const standing = leasehold.election(`${taken}-led`, LONG_TERM).run(() => undefined);
const observing = leasehold.election(ELECTION, LONG_TERM).observe();
await observing.next();
const next = observing.next();
await leasehold.lock(taken).tryAcquire();
// Wait for the timers that only start once a lock has been held for a while.
await sleep(1_200);
const during = active();
const all = Promise.allSettled([...refused, ...row, standing, next]);
await leasehold.close();
const settled = await all;
const after = active();
const signals = process.listenerCount('SIGTERM');
const outcomes = settled.map((one) =>
  one.status === 'rejected' ? (one.reason as { code?: string }).code : 'fulfilled',
);
const inDoubt = [...sessionsInDoubt];
process.stdout.write(
  JSON.stringify({ before, during, after, signals, outcomes, valid: term.valid, inDoubt }),
);
