import type { Leasehold } from '../../../../src/index.ts';
import { sleep } from '../virtual-globals.ts';
import type { Conditions } from './faults.ts';

interface Context extends Conditions {
  readonly client: Leasehold;
  readonly untilAborted: (signal: AbortSignal) => Promise<void>;
  /** Unique to the client. */
  readonly name: string;
  /** The time from the start of the program until the last outage ends. */
  readonly endsInMs: number;
  readonly score: { successes: number; lostHolds: number };
}

const ignore = (): undefined => undefined;

/** A hold counts as a success for as long as it lasts. */
async function keep(
  { score, untilAborted }: Context,
  { signal }: { signal: AbortSignal },
): Promise<void> {
  score.successes += 1;
  await untilAborted(signal);
  score.successes -= 1;
  score.lostHolds += 1;
}

/** Each hold has a lock of its own, so that it does not wait for the TTL of the lost one. */
async function hold(context: Context): Promise<never> {
  const { signal } = new AbortController();
  for (let round = 0; ; round += 1) {
    const lock = context.client.lock(`${context.name}-${round}`);
    await lock.run((held) => keep(context, held), { signal }).catch(() => sleep(1_000));
  }
}

/** A call after the outage succeeds if it needs only two round trips: one for a session, and one for the lock. */
function callAfterwards(call: (context: Context, limitMs: number) => Promise<unknown>) {
  return async (context: Context): Promise<void> => {
    const { client, name, endsInMs, latencyMs, score } = context;
    await client.lock(name).run(ignore);
    await sleep(endsInMs - 5_000);
    client.counter(`${name}-count`).add(1).catch(ignore);
    await sleep(20_000);
    const limitMs = 2.5 * latencyMs;
    if (await Promise.race([call(context, limitMs).catch(ignore), sleep(limitMs)]))
      score.successes += 1;
  };
}

export const PROGRAMS = {
  holder: hold,
  /** Each read that times out costs a connection. */
  'busy-holder': async (context) => {
    void hold(context);
    for (;;) {
      context.client.counter('count').get({ timeout: '1s' }).catch(ignore);
      await sleep(3_000);
    }
  },
  '20-terms': async (context) => {
    const { client, name, ttl } = context;
    const { signal } = new AbortController();
    for (let index = 0; index < 20; index += 1) {
      const election = client.election(`${name}-${index}`, { ttl });
      void election.run((term) => keep(context, term), { signal });
      await sleep(200);
    }
  },
  try: callAfterwards(({ client, name }) => client.lock(name).tryAcquire()),
  timeout: callAfterwards(({ client, name }, timeout) => client.lock(name).acquire({ timeout })),
  signal: callAfterwards(({ client, name }) =>
    client.lock(name).acquire({ signal: new AbortController().signal }),
  ),
  /** The tick of a daily job falls into the outage. */
  job: async ({ client, name, endsInMs, score }) => {
    const tick = new Date(Date.now() + Math.max(10_000, endsInMs - 25_000));
    const time = [tick.getUTCSeconds(), tick.getUTCMinutes(), tick.getUTCHours()].join(' ');
    const job = client.job(`${name}-job`, { cron: `${time} * * *`, atMost: '10m', retries: 3 });
    await client.lock(name).run(ignore);
    await new Promise((resolve) => void job.run(resolve));
    score.successes += 1;
  },
} satisfies Record<string, (context: Context) => Promise<unknown>>;
