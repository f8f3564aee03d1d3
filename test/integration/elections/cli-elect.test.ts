import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { childrenOf, eventually, isAlive, Program } from '../../../harness/process/program.ts';
import { timingOf } from '../../../src/protocol/renewal-timing.ts';

const fixture = useFixture();
const SHOW = 'echo "pid $$ $LEASEHOLD_ELECTION $LEASEHOLD_IDENTITY $LEASEHOLD_FENCE"';

test("elect runs the command as the leader, then resigns and returns the command's exit code", async () => {
  const script = `${SHOW}; read line; exit 6`;
  const words = ['elect', 'simple', '--identity', 'me', '--', 'sh', '-c', script];
  const program = fixture().start(...words);
  await program.printed(/pid \d+ simple me [1-9]\d*\n/);
  expect((await fixture().lease('simple'))?.spec?.holderIdentity).toBe('me');
  expect(await program.goOn()).toMatchObject({ code: 6, errors: '' });
  expect((await fixture().lease('simple'))?.spec?.holderIdentity).toBe('');
});

test(
  'a second candidate takes over when the leader receives SIGTERM',
  { tags: 'long' },
  async () => {
    const words = ['elect', 'two', '--', 'sh', '-c', `${SHOW}; exec sleep 1000`];
    const programs = [fixture().start(...words), fixture().start(...words)] as const;
    const led = (): boolean[] => programs.map((program) => program.output.includes('pid'));
    await eventually('a leader', () => led().includes(true));
    const leader = programs[led()[0] ? 0 : 1];
    const other = programs[led()[0] ? 1 : 0];
    const before = await leader.printed(/ (\d+)\n/);
    expect(await leader.end()).toMatchObject({ code: 143 });
    const after = await other.printed(/ (\d+)\n/);
    expect(BigInt(after[1] ?? 0)).toBeGreaterThan(BigInt(before[1] ?? 0));
    expect(await other.end()).toMatchObject({ code: 143 });
  },
);

test('elect kills the command when it loses the leadership, and restarts the command when it leads again', async () => {
  const words = ['elect', 'lost', '--', 'sh', '-c', `${SHOW}; exec sleep 1000`];
  const program = fixture().start(...words);
  const [, first, fence] = await program.printed(/pid (\d+) \S+ \S+ (\d+)\n/);
  await fixture().deleteLease('lost');
  const [, second, nextFence] = await program.printed(/\npid (\d+) \S+ \S+ (\d+)\n/);
  expect(isAlive(Number(first))).toBe(false);
  expect(isAlive(Number(second))).toBe(true);
  expect(BigInt(nextFence ?? 0)).toBeGreaterThan(BigInt(fence ?? 0));
  const { code, errors } = await program.end();
  expect(code).toBe(143);
  expect(errors).toMatch(
    /^leasehold: leadership of election lost was lost: .*; the command was ended\n$/,
  );
});

test(
  'a signal stops a candidate that is still waiting to become leader',
  { tags: 'long' },
  async () => {
    const leader = fixture().start('elect', 'taken', '--', 'sh', '-c', `${SHOW}; read line`);
    await leader.printed(/pid/);
    const candidate = fixture().start('elect', 'taken', '--', 'echo', 'no');
    // `elect` spawns a child process, the watchdog, when it starts to campaign. The campaign has therefore begun once
    // that child exists.
    await eventually('the campaign', () => childrenOf(candidate.pid).length === 1);
    expect(await candidate.end('SIGINT')).toMatchObject({ signal: 'SIGINT', output: '' });
    expect(await leader.goOn()).toMatchObject({ code: 0 });
  },
);

/** Sends a request to `leasehold elect --http`. Returns undefined if the connection fails. */
async function send(port: string, path: string, method = 'GET') {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method }).catch(
    () => undefined,
  );
  return response && { status: response.status, body: await response.text() };
}

test('elect --http without a command serves the name of the leader, and resigns on SIGTERM', async () => {
  const startCandidate = async (identity: string) => {
    const words = ['elect', 'asked', '--identity', identity, '--http', 'localhost:0'];
    const program = fixture().start(...words);
    const [, port = ''] = await program.printedToStderr(/at port (\d+)\n/);
    return { program, port };
  };
  const first = await startCandidate('first');
  await eventually('a leader', async () => (await send(first.port, '/leader'))?.status === 200);
  const second = await startCandidate('second');
  const expected = { status: 200, body: '{"name":"first"}' };
  await eventually('its name', async () => (await send(second.port, '/'))?.body === expected.body);
  expect(await send(first.port, '/')).toEqual(expected);
  expect(await send(second.port, '/leader')).toEqual({ status: 503, body: 'does not lead\n' });
  expect(await send(second.port, '/', 'HEAD')).toEqual({ status: 200, body: '' });

  first.program.child.kill('SIGTERM');
  await eventually(
    'another answer',
    async () => (await send(first.port, '/leader'))?.status === 503,
  );
  expect(await first.program.finished).toMatchObject({ code: 0, output: '' });
  await eventually('the next', async () => (await send(second.port, '/leader'))?.status === 200);
  expect(await second.program.end('SIGINT')).toMatchObject({ code: 0 });
  expect((await fixture().lease('asked'))?.spec?.holderIdentity).toBe('');
});

test(
  'elect --http also serves HTTP requests while it runs a command',
  { tags: 'long' },
  async () => {
    const words = ['elect', 'beside', '--identity', 'me', '--http', '127.0.0.1:0'];
    // Other programs rely on the leader's last HTTP response for a while, and the leader resigns only after that time.
    // With these durations, the delay is only 1 s.
    const times = ['--lease-duration', '61s', '--renew-deadline', '60s'];
    const program = fixture().start(
      ...words,
      ...times,
      '--',
      'sh',
      '-c',
      `${SHOW}; read line; exit 6`,
    );
    await program.printed(/pid/);
    const [, port = ''] = await program.printedToStderr(/at port (\d+)\n/);
    expect(await send(port, '/leader')).toEqual({ status: 200, body: 'leads\n' });
    // With `--http`, programs in other containers rely on this leadership. The container annotation is therefore `*`,
    // which means any container. The next leader must not inherit that value.
    const container = async () =>
      (await fixture().mustLease('beside')).metadata.annotations?.['leasehold.dev/container'];
    expect(await container()).toBe('*');
    expect(await program.goOn()).toMatchObject({ code: 6 });
    await fixture().run('elect', 'beside', '--', 'true');
    expect(await container()).toBeUndefined();
  },
);

test('elect --http prints a one-line error if the address is in use', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const ended = await fixture().run('elect', 'nothing', '--http', `127.0.0.1:${port}`);
  server.close();
  expect(ended).toMatchObject({ code: 71, output: '' });
  expect(ended.errors).toMatch(/^leasehold: cannot listen on this address .*EADDRINUSE.*\n$/);
});

test(
  'elect --ttl sets the lease duration and the renew deadline, and excludes their own flags',
  { tags: 'long' },
  async () => {
    const words = ['elect', 'long', '-n', fixture().namespace, '--ttl', '5m'];
    const program = Program.start(
      [...words, '--', 'sh', '-c', `${SHOW}; read line`],
      fixture().environment,
    );
    await program.printed(/pid/);
    const lease = await fixture().mustLease('long');
    expect(lease.spec?.leaseDurationSeconds).toBe(300);
    expect(timingOf(lease)).toEqual({ renewEveryMs: 2_000, validForMs: 240_000 });
    await program.goOn();
    const both = await fixture().run(
      'elect',
      'long',
      '--ttl',
      '5m',
      '--renew-deadline',
      '9s',
      '--',
      'true',
    );
    expect(both.code).toBe(64);
    expect(both.errors).toContain("cannot be used with option '--renew-deadline");
  },
);
