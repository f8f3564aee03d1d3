import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import {
  cachedCredentials,
  type ObtainedCredentials,
} from '../../../src/kube/config/credentials.ts';
import type { Clock } from '../../../src/util/clock.ts';

let now = 0;
const clock: Clock = { now: () => now, wall: () => now, schedule: () => () => undefined };

function given(authorization: string, expiresAt?: number): ObtainedCredentials {
  return { authorization, certificate: {}, expiresAt };
}

/**
 * Creates credentials with a fake source. The first call of the source returns `first` immediately. Later calls block
 * until the test resolves them.
 */
async function blockingCredentials(first: ObtainedCredentials, interactive = false) {
  const resolvers: ((answer: ObtainedCredentials) => void)[] = [];
  let isFirst = true;
  const obtain = (): Promise<ObtainedCredentials> => {
    if (!isFirst) return new Promise((resolve) => resolvers.push(resolve));
    isFirst = false;
    return Promise.resolve(first);
  };
  const credentials = cachedCredentials({ obtain, interactive }, clock);
  await credentials.authorization(false);
  return { credentials, answers: resolvers };
}

describe('credentials from a plugin', () => {
  it('a hanging plugin is not killed, and additional plugin processes start at growing intervals', async () => {
    const { credentials, answers: resolvers } = await blockingCredentials(given('one'));
    const refusedAfter = async (seconds: number): Promise<string | undefined> => {
      now += seconds * 1_000;
      return credentials.authorization(true);
    };
    const first = refusedAfter(20);
    void refusedAfter(20);
    void refusedAfter(20);
    expect(resolvers).toHaveLength(2);
    resolvers[0]?.(given('late'));
    expect(await first).toBe('late');
    // The plugin's second run is still pending, so this rejected request must not start a third run.
    void refusedAfter(0);
    expect(resolvers).toHaveLength(2);
    for (let count = 0; count < 10; count += 1) void refusedAfter(31);
    expect(resolvers).toHaveLength(6);
    expect(await credentials.authorization(false)).toBe('late');
    const last = refusedAfter(0);
    resolvers[5]?.(given('new'));
    expect(await last).toBe('new');
  });

  it('an interactive plugin is not run again while it waits for the user', async () => {
    const { credentials, answers: resolvers } = await blockingCredentials(given('one'), true);
    void credentials.authorization(true);
    now += 3_600_000;
    const later = credentials.authorization(true);
    expect(resolvers).toHaveLength(1);
    resolvers[0]?.(given('typed'));
    expect(await later).toBe('typed');
  });
});

describe('the backoff of a credential plugin', () => {
  /**
   * Sets up a credential plugin and a client. The API server rejects the plugin's first credentials, and the client
   * retries every 250 ms.
   */
  async function rejected(result: () => Promise<ObtainedCredentials>) {
    const runs: number[] = [];
    const obtain = (refused: boolean): Promise<ObtainedCredentials> => {
      if (!refused) return Promise.resolve(given('first'));
      runs.push(now);
      return result();
    };
    const credentials = cachedCredentials({ obtain, interactive: false }, clock);
    await credentials.authorization(false);
    /** Retries for this many seconds, and returns the times in seconds at which the plugin ran. */
    const retryFor = async (seconds: number): Promise<number[]> => {
      const start = now;
      for (; now < start + seconds * 1_000; now += 250) {
        Promise.resolve(credentials.authorization(true)).catch(() => undefined);
        await setImmediate();
      }
      return runs.splice(0).map((at) => (at - start) / 1_000);
    };
    return { credentials, retryFor };
  }
  const fail = (): Promise<ObtainedCredentials> =>
    Promise.reject(new Error('the login has expired'));

  it.each([
    ['fails', fail],
    ['returns rejected credentials', () => Promise.resolve(given('same'))],
  ])('doubles from one second to five minutes while the plugin %s', async (_, result) => {
    const { retryFor } = await rejected(result);
    expect(await retryFor(1_200)).toEqual([0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 811, 1_111]);
  });

  it("rethrows the plugin's last error during the backoff", async () => {
    let result = fail;
    const { credentials, retryFor } = await rejected(() => result());
    await retryFor(10);
    result = () => Promise.resolve(given('new'));
    await expect(credentials.authorization(true)).rejects.toThrow('the login has expired');
    now += 5_000;
    expect(await credentials.authorization(true)).toBe('new');
  });

  it('resets to one second after the API server has accepted a request', async () => {
    const { credentials, retryFor } = await rejected(fail);
    await retryFor(600);
    credentials.onAccepted?.();
    expect(await retryFor(5)).toEqual([0, 1, 3]);
  });

  it('also applies to a plugin that fails after waiting minutes for a browser login', async () => {
    const waiting: { until: number; reject: (error: Error) => void }[] = [];
    const { retryFor } = await rejected(
      () => new Promise((_, reject) => waiting.push({ until: now + 180_000, reject })),
    );
    const runsPerMinute: number[] = [];
    for (let minute = 0; minute < 60; minute += 1) {
      runsPerMinute.push((await retryFor(60)).length);
      for (const run of waiting) if (run.until <= now) run.reject(new Error('no login'));
    }
    expect(runsPerMinute.slice(30).reduce((sum, runs) => sum + runs)).toBeLessThanOrEqual(6);
  });
});
