import { describe, expect, it } from 'vitest';
import { connectToServer } from '../../../src/testing/index.ts';
import { eventually } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { useEndingFixture } from './ending-fixture.ts';

const { server, working } = useEndingFixture();

it('a heartbeat that nobody needs ends after `restAfter`', async () => {
  const sessions = (identity: string): unknown[] =>
    server()
      .handler.store.list('leases')
      .filter(({ metadata }) => metadata.name?.startsWith(identity));
  await using never = await connectToServer(server(), {
    identity: 'never',
    ttl: LONG_TTL,
    restAfter: Infinity,
  });
  await using soon = await connectToServer(server(), { identity: 'soon', restAfter: '1s' });
  for (const client of [never, soon]) await client.lock('once').run(() => undefined);
  await eventually('the end of the session', () => sessions('soon').length === 0);
  expect(sessions('never')).toHaveLength(1);
});

describe('an application that catches nothing', () => {
  it.each([
    ['SIGTERM', 'releaseOnSigterm'],
    ['SIGTERM', 'releaseOnSignals'],
    ['SIGINT', 'releaseOnSignals'],
    ['SIGHUP', 'releaseOnSignals'],
  ] as const)('leaves nothing behind when it ends by %s, with %s', async (signal, option) => {
    const { program, left } = await working(option);
    expect(await program.end(signal)).toMatchObject({ code: null, signal, errors: '' });
    expect(program.output).toMatch(/stops\nstopped\n$/);
    expect(left()).toEqual([]);
  });

  it('ends by Ctrl-C as without us where it is to release on SIGTERM alone', async () => {
    const { program, left } = await working('releaseOnSigterm');
    expect(await program.end('SIGINT')).toMatchObject({ code: null, signal: 'SIGINT' });
    expect(left()).toContain('busy');
  });
});
