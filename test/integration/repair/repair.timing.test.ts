/**
 * Tests of repair commands that must run in real time. These commands observe another process, or wait until that
 * process renews its Lease.
 */
import { expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { childrenOf, eventually } from '../../../harness/process/program.ts';
import { client } from '../../../harness/cluster/helpers.ts';

const fixture = useFixture();
const SHOW = 'echo "pid $$ $LEASEHOLD_FENCE"';
const TIMES = ['--lease-duration', '8s', '--renew-deadline', '6s', '--retry-period', '300ms'];

test('release --ask reports that the holder has released the lock', async () => {
  const { cluster, namespace } = fixture();
  const { leasehold } = await client(cluster, namespace, { identity: 'kind' });
  const held = await leasehold.lock('given-up').acquire();
  held.releaseRequested.addEventListener('abort', () => void held.release(), { once: true });
  const asked = await fixture().run('release', 'given-up', '--ask', '--yes');
  expect(asked).toMatchObject({ code: 0, errors: '' });
  expect(asked.output).toMatch(/^The lock was released\.$/m);
  await leasehold.close();
});

test('revoke warns if the session is still being renewed', async () => {
  const program = fixture().start(
    'exec',
    'living',
    '--ttl',
    '15s',
    '--',
    'sh',
    '-c',
    `${SHOW}; read line`,
  );
  await program.printed(/pid/);
  const session = (await fixture().mustLease('living')).spec?.holderIdentity ?? '';
  const words = ['revoke', session, '--yes'];
  const dry = await fixture().run(...words, '--dry-run');
  expect(dry.output).toMatch(
    /WARNING: the process of this session (is alive|renewed \d+s ago, and may be alive)/,
  );
  const revoked = await fixture().json(0, ...words);
  expect(revoked).toMatchObject({ seenRenewing: true, result: 'revoked' });
  expect(await program.finished).toMatchObject({ code: 79 });
});

test('resign ends a term gracefully: the command exits first, and then the next candidate leads', async () => {
  const script = `trap 'echo ended; exit' TERM; ${SHOW}; while :; do sleep 0.05; done`;
  const words = (identity: string, command: string): string[] => [
    ...['elect', 'orderly', '--lease-duration', '30s', '--renew-deadline', '20s'],
    ...['--retry-period', '5s', '--identity', identity, '--', 'sh', '-c', command],
  ];
  const first = fixture().start(...words('one', script));
  await first.printed(/pid/);
  const second = fixture().start(...words('two', `${SHOW}; read line`));
  // `elect` spawns a child process, the watchdog, when it starts to campaign. The campaign has therefore begun once
  // that child exists.
  await eventually('the campaign', () => childrenOf(second.pid).length === 1);
  const timeout = ['--timeout', '60s'];
  const resigned = await fixture().run('resign', 'orderly', '--to', 'two', '--yes', ...timeout);
  expect(resigned).toMatchObject({ code: 0, errors: '' });
  expect(resigned.output).toMatch(/one no longer leads; two leads now/);
  await first.printed(/ended\n$/);
  await second.printed(/pid/);
  const { annotations = {} } = (await fixture().mustLease('orderly')).metadata;
  expect(Object.keys(annotations)).toEqual(['leasehold.dev/last-term', 'leasehold.dev/timing']);
  expect((await fixture().run('describe', 'orderly')).output).toMatch(
    /^Last leader +one\n +Ended +\d+s ago, at .*: it was asked to resign$/m,
  );
  expect(await fixture().eventsAbout('orderly')).toEqual(['AskedToResign']);
  expect((await first.end()).errors).toMatch(
    /leasehold: the leader of election orderly was asked to resign; the command was ended\n$/,
  );
  expect(await second.goOn()).toMatchObject({ code: 0 });
});

test('a leader that is asked to resign keeps renewing its Lease until its command has exited', async () => {
  const script = `trap 'echo asked; read line; echo "finished $line"; exit' TERM; ${SHOW}; while :; do sleep 0.05; done`;
  const leader = fixture().start('elect', 'busy', ...TIMES, '--', 'sh', '-c', script);
  await leader.printed(/pid/);
  const resigning = fixture().start('resign', 'busy', '--yes', '--timeout', '60s');
  await leader.printed(/asked/);
  const renewed = async (): Promise<number> =>
    Date.parse((await fixture().mustLease('busy')).spec?.renewTime ?? '');
  const before = await renewed();
  await eventually('renewals for a lease duration', async () => (await renewed()) > before + 8_000);
  leader.write('the batch\n');
  await leader.printed(/finished the batch/);
  expect(await resigning.finished).toMatchObject({ code: 0 });
  leader.child.kill('SIGTERM');
  leader.write('nothing\n');
  expect(await leader.finished).toMatchObject({ signal: null });
});

// If a child process ignores SIGTERM, `elect` waits for about one lease duration and then kills the child.
test('resign succeeds even if a child process of the command ignores SIGTERM', async () => {
  const stubborn = `trap '' TERM; while :; do sleep 0.05; done`;
  const script = `(${stubborn}) & ${SHOW}; wait`;
  const leader = fixture().start('elect', 'leaving', ...TIMES, '--', 'sh', '-c', script);
  await leader.printed(/pid/);
  const resigned = await fixture().run('resign', 'leaving', '--yes', '--timeout', '60s');
  expect(resigned).toMatchObject({ code: 0 });
  await leader.end();
});
