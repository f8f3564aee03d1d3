import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../../src/index.ts';
import { ELECTION, ELECTION_TIMES } from './protocol.ts';

/**
 * A process that relies on `close()` for all cleanup. It prints as JSON the active resources before it connects, while
 * it works, and after `close()`. It must then exit by itself, without `process.exit()`.
 */
const kubeconfig = process.env.KUBECONFIG ?? '';
const taken = process.env.TAKEN ?? '';

/** Ignores stdio and file requests, because the time at which they become active is unpredictable. */
function active(): string[] {
  return process.getActiveResourcesInfo().filter((name) => !/^(Pipe|TTY|FSReq)/.test(name));
}

const before = active();
const leasehold = await connect({ kubeconfig, identity: 'closing', releaseOnSigterm: true });
// Use every feature: hold, wait with a watch, wait behind a local holder, lead, campaign, observe and try.
await leasehold.lock('held').acquire();
const refused = [leasehold.lock('held').acquire(), leasehold.lock(taken).acquire()];
const row = Array.from({ length: 20 }, (_, index) =>
  leasehold.lock(`${taken}-${String(index)}`).acquire({ timeout: '1h' }),
);
const term = await leasehold.election(ELECTION, ELECTION_TIMES).acquire();
const standing = leasehold.election(`${taken}-led`, ELECTION_TIMES).run(() => undefined);
const observing = leasehold.election(ELECTION, ELECTION_TIMES).observe();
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
process.stdout.write(
  JSON.stringify({ before, during, after, signals, outcomes, valid: term.valid }),
);
