/**
 * `holder.ts lock|election|job|shard|server` acquires the lock named in LOCK, and records ten times a second that it
 * holds it. All settings but TTL and CRASH_DELAY are the defaults. After a loss it requests the lock again.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Duration } from 'leasehold';

const name = process.env.LOCK ?? '';
const options = process.env.TTL ? { ttl: process.env.TTL as Duration } : {};
const crashDelay = process.env.CRASH_DELAY;
const leasehold = await connect(crashDelay ? { ...options, crashDelay } : options);

async function work(held: { readonly valid: boolean; readonly fence: bigint }): Promise<void> {
  // The time is read first: a hold that is valid afterwards was valid then.
  for (let at = Date.now(); held.valid; at = Date.now()) {
    console.log(
      JSON.stringify({ event: 'holds', at, fence: String(held.fence), pid: process.pid }),
    );
    await sleep(100);
  }
}

const run = {
  lock: () => leasehold.lock(name).run(work),
  election: () => leasehold.election(name, options).run(work),
  job: () => leasehold.job(name, { every: '2s', atMost: '1h' }).run(work),
  shard: () => leasehold.shards(name, { count: 1 }).run(work),
  server: () => leasehold.server('orders').lock(name).run(work),
}[process.argv[2] ?? ''];
if (!run) throw new Error('the argument must be lock, election, job, shard or server');
for (;;) {
  console.log(JSON.stringify({ event: 'waiting' }));
  try {
    await run();
  } catch (error) {
    console.error(error);
  }
  await sleep(1_000);
}
