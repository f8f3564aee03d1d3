import { describe, expect, it } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import type { Facts } from '../../../src/inspect/facts.ts';
import { follow as followLeases } from '../../../src/inspect/list.ts';
import type { Outcome } from '../../../src/kube/outcome.ts';
import type { Requests } from '../../../src/kube/transport/requests.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualStream } from '../../../src/testing/virtual/stream.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { done, refused, unknown } from '../sim/world/responses.ts';

/**
 * How the fake server handles one list or watch request. The server either returns a response or streams `lines`. After
 * the lines, the stream ends, fails or hangs.
 */
type Step =
  Outcome<never> | { readonly lines: readonly object[]; readonly end?: Error | 'silence' };

/**
 * Runs `followLeases()` against a fake server. The server uses one element of `steps` per request. The function stops
 * when no step is left.
 */
async function follow(...steps: Step[]): Promise<{ requests: string[]; reported: string[] }> {
  const time = new VirtualTime();
  const requests: string[] = [];
  const reported: string[] = [];
  const stopping = new AbortController();
  const next = (request: string): Step => {
    requests.push(request);
    const step = steps.shift();
    if (!step) stopping.abort();
    return step ?? unknown('no such step');
  };
  const server: Requests = {
    request: () => Promise.resolve(next('list') as Outcome<never>),
    openWatch: (_, { resourceVersion = '' }) => {
      const step = next(`watch ${resourceVersion}`);
      if ('kind' in step) return Promise.resolve(step);
      const { lines, end } = step;
      const stream = new VirtualStream(() => undefined);
      stream.push(lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
      if (end === undefined) stream.finish();
      else if (end !== 'silence') time.schedule(1, () => stream.destroy(end));
      return Promise.resolve(done(stream, 0));
    },
    close: () => undefined,
  };
  const name = ({ lease }: Facts): string => lease;
  const following = followLeases(
    { requests: server, clock: new VirtualHost(time), random: () => 0.5 },
    { namespace: 'ns' },
    {
      listed: ({ facts }) => reported.push(`listed ${facts.map(name).join(' ')}`),
      written: (facts) => reported.push(`written ${name(facts)}`),
      deleted: (facts) => reported.push(`deleted ${name(facts)}`),
      interrupted: () => reported.push('interrupted'),
      resumed: () => reported.push('resumed'),
    },
    stopping.signal,
  );
  await time.settled(following);
  return { requests, reported };
}

function lease(name: string, version: number): Lease {
  return { metadata: { name, namespace: 'ns', uid: 'uid', resourceVersion: String(version) } };
}

function list(version: number, ...names: string[]): Step {
  const items = names.map((name) => lease(name, version));
  const body = { metadata: { resourceVersion: String(version) }, items };
  // The cast is necessary because the caller of `request` chooses the response type.
  return done(body as never, 0);
}

const added = (name: string, version: number): object => ({
  type: 'ADDED',
  object: lease(name, version),
});
const forbidden = refused(403, 'Forbidden', 'no');
const expired = { type: 'ERROR', object: { kind: 'Status', code: 410, message: 'too old' } };

describe('following Leases', () => {
  it('resumes from the last resourceVersion after a connection reset, and reports the interruption', async () => {
    const { requests, reported } = await follow(
      list(5),
      { lines: [added('b', 6)], end: new Error('ECONNRESET') },
      unknown('ECONNREFUSED'),
      { lines: [added('c', 7)] },
    );
    expect(requests).toEqual(['list', 'watch 5', 'watch 6', 'watch 6', 'watch 7']);
    expect(reported).toEqual([
      'listed ',
      'written b',
      'interrupted',
      'interrupted',
      'resumed',
      'written c',
    ]);
  });

  const error = { type: 'ERROR', object: { code: 500 } };
  it.each([
    ['a 410 watch event', 'without reporting an interruption', { lines: [expired] }],
    ['a 410 response', 'without reporting an interruption', refused(410, 'Expired', 'no')],
    [
      'a watch that outlasts its timeout',
      'and reports an interruption',
      { lines: [], end: 'silence' },
    ],
    ['a malformed event', 'and reports an interruption', { lines: [{ type: 'ODD' }] }],
    ['a server error', 'and reports an interruption', { lines: [error] }],
  ] as [string, string, Step][])('relists after %s, %s', async (_, says, step) => {
    const { requests, reported } = await follow(list(5, 'a'), step, list(9, 'b'), { lines: [] });
    expect(requests.slice(0, 4)).toEqual(['list', 'watch 5', 'list', 'watch 9']);
    const interruptions = says === 'and reports an interruption' ? ['interrupted'] : [];
    expect(reported).toEqual(['listed a', ...interruptions, 'listed b']);
  });

  it('relists if the server rejects the resourceVersion of a bookmark', async () => {
    const bookmark = { type: 'BOOKMARK', object: { metadata: { resourceVersion: 'x' } } };
    const unheard = refused(400, 'BadRequest', 'no');
    const { requests } = await follow(list(5), { lines: [bookmark] }, unheard, list(5));
    expect(requests).toEqual(['list', 'watch 5', 'watch x', 'list', 'watch 5']);
  });

  it('relists if the server has gone back to an older resourceVersion, as after a restore of etcd', async () => {
    const { requests, reported } = await follow(
      list(5, 'a'),
      { lines: [] },
      list(3, 'b'),
      list(3, 'b', 'c'),
      { lines: [added('d', 4)] },
    );
    expect(requests.slice(0, 5)).toEqual(['list', 'watch 5', 'list', 'list', 'watch 3']);
    expect(reported).toEqual(['listed a', 'listed b c', 'written d']);
  });

  it.each([
    ['an error of the first list', [unknown('ECONNREFUSED')], 'API_UNREACHABLE'],
    ['a list that is not permitted', [forbidden], 'FORBIDDEN'],
    ['a watch that is not permitted', [list(5), forbidden], 'FORBIDDEN'],
  ] as [string, Step[], string][])('fails on %s', async (_, steps, code) => {
    await expect(follow(...steps)).rejects.toMatchObject({ name: 'LeaseholdError', code });
  });

  const metadata = { resourceVersion: '5' };
  it.each([
    ['an empty object', {}],
    ['no items', { metadata }],
    ['items that are not an array', { metadata, items: 'x' }],
    ['an item that is null', { metadata, items: [null] }],
    ['no version', { metadata: {}, items: [] }],
    [
      'a continue token that never changes',
      { metadata: { ...metadata, continue: 'x' }, items: [] },
    ],
  ])('rejects a list response with %s', async (_, body) => {
    const responses = Array<Step>(20).fill(done(body as never, 0));
    await expect(follow(...responses)).rejects.toMatchObject({ name: 'LeaseholdError' });
  });
});
