import { describe, expect, it } from 'vitest';
import { givenCredentials, type Given } from '../../src/cluster/access/credentials.ts';
import type { Clock } from '../../src/base/clock.ts';

let now = 0;
const clock: Clock = { now: () => now, wall: () => now, schedule: () => () => undefined };

function given(authorization: string, expiresAt?: number): Given {
  return { authorization, certificate: {}, expiresAt };
}

/** Gives `first` at once; each question after it waits for its answer. */
async function questions(first: Given, interactive = false) {
  const answers: ((answer: Given) => void)[] = [];
  let isFirst = true;
  const obtain = (): Promise<Given> => {
    if (!isFirst) return new Promise((resolve) => answers.push(resolve));
    isFirst = false;
    return Promise.resolve(first);
  };
  const credentials = givenCredentials({ obtain, interactive }, clock);
  await credentials.authorization(false);
  return { credentials, answers };
}

describe('credentials that a program gives', () => {
  it('leave it alone when it hangs, and start others beside it, ever more rarely', async () => {
    const { credentials, answers } = await questions(given('one'));
    const refusedAfter = async (seconds: number): Promise<string | undefined> => {
      now += seconds * 1_000;
      return credentials.authorization(true);
    };
    const first = refusedAfter(20);
    void refusedAfter(20);
    void refusedAfter(20);
    expect(answers).toHaveLength(2);
    answers[0]?.(given('late'));
    expect(await first).toBe('late');
    // The other one still runs.
    void refusedAfter(0);
    expect(answers).toHaveLength(2);
    for (let count = 0; count < 10; count += 1) void refusedAfter(31);
    expect(answers).toHaveLength(6);
    expect(await credentials.authorization(false)).toBe('late');
    const last = refusedAfter(0);
    answers[5]?.(given('new'));
    expect(await last).toBe('new');
  });

  it('wait for the person that an interactive one asks', async () => {
    const { credentials, answers } = await questions(given('one'), true);
    void credentials.authorization(true);
    now += 3_600_000;
    const later = credentials.authorization(true);
    expect(answers).toHaveLength(1);
    answers[0]?.(given('typed'));
    expect(await later).toBe('typed');
  });

  it('are asked for at most once a second while they are refused, or cannot be had', async () => {
    let asked = 0;
    let isBroken = false;
    const obtain = (): Promise<Given> => {
      asked += 1;
      return isBroken ? Promise.reject(new Error('no network')) : Promise.resolve(given('same'));
    };
    const credentials = givenCredentials({ obtain, interactive: false }, clock);
    await credentials.authorization(false);
    const refusedFor = async (milliseconds: number): Promise<unknown> => {
      let last: unknown;
      const end = now + milliseconds;
      for (; now < end; now += 50) {
        last = await Promise.resolve(credentials.authorization(true)).catch(
          (error: unknown) => error,
        );
      }
      return last;
    };
    expect(await refusedFor(3_000)).toBe('same');
    expect(asked).toBe(1 + 3);
    isBroken = true;
    expect(await refusedFor(3_000)).toEqual(new Error('no network'));
    expect(asked).toBe(1 + 3 + 3);
    isBroken = false;
    expect(await refusedFor(50)).toBe('same');
  });
});
