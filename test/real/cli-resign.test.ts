import { expect, test } from 'vitest';
import { useFixture } from '../cli/fixture.ts';
import { childrenOf, eventually } from '../cli/program.ts';
import { lastTerm } from '../../src/formats/last-term.ts';
import { notesOf } from '../unit/notes-of.ts';
import { until } from './world.ts';

const fixture = useFixture();
const SHOW = 'echo "pid $$ $LEASEHOLD_FENCE"';
const TIMES = ['--lease-duration', '8s', '--renew-deadline', '6s', '--retry-period', '300ms'];

test('ends a term in order: the command ends first, and then the next candidate leads', async () => {
  const script = `trap 'echo ended; exit' TERM; ${SHOW}; while :; do sleep 0.05; done`;
  const words = (identity: string, command: string): string[] => [
    ...['elect', 'orderly', '--lease-duration', '30s', '--renew-deadline', '20s'],
    ...['--retry-period', '5s', '--identity', identity, '--', 'sh', '-c', command],
  ];
  const first = fixture().start(...words('one', script));
  await first.printed(/pid/);
  const second = fixture().start(...words('two', `${SHOW}; read line`));
  // Its watchdog is started when it begins to stand.
  await eventually('the campaign', () => childrenOf(second.pid).length === 1);
  const timeout = ['--timeout', '60s'];
  const resigned = await fixture().run('resign', 'orderly', '--to', 'two', '--yes', ...timeout);
  expect(resigned).toMatchObject({ code: 0, errors: '' });
  expect(resigned.output).toMatch(/one does not lead any more; two leads now/);
  await first.printed(/ended\n$/);
  await second.printed(/pid/);
  const { annotations = {} } = (await fixture().mustLease('orderly')).metadata;
  expect(Object.keys(annotations)).toEqual(['leasehold.dev/last-term']);
  expect((await fixture().run('describe', 'orderly')).output).toMatch(
    /^Before +one\n +Ended +\d+s ago, at .*: it was asked to resign$/m,
  );
  expect(await fixture().eventsAbout('orderly')).toEqual(['AskedToResign']);
  expect((await first.end()).errors).toMatch(
    /leasehold: leadership of orderly was asked to resign; the command was ended\n$/,
  );
  expect(await second.goOn()).toMatchObject({ code: 0 });
});

test('leaves the command all the time that it takes to end', async () => {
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

test('does not wait for what the command leaves running', async () => {
  const stubborn = `trap '' TERM; while :; do sleep 0.05; done`;
  const script = `(${stubborn}) & ${SHOW}; wait`;
  const leader = fixture().start('elect', 'leaving', ...TIMES, '--', 'sh', '-c', script);
  await leader.printed(/pid/);
  const resigned = await fixture().run('resign', 'leaving', '--yes', '--timeout', '60s');
  expect(resigned).toMatchObject({ code: 0 });
  await leader.end();
});

test('says when the leader does not resign, and takes the Lease by force', async () => {
  const now = '2026-01-01T00:00:00.000000Z';
  await fixture().create({
    metadata: { name: 'silent' },
    spec: {
      holderIdentity: 'old',
      leaseDurationSeconds: 3_600,
      leaseTransitions: 4,
      acquireTime: now,
      renewTime: now,
    },
  });
  const asked = await fixture().run('resign', 'silent', '--yes', '--timeout', '300ms');
  expect(asked).toMatchObject({ code: 76 });
  expect(asked.errors).toMatch(/old still leads election silent: it has not renewed since/);
  expect((await fixture().mustLease('silent')).metadata.annotations).toMatchObject({
    'leasehold.dev/resign': 'old/4',
  });
  const candidate = fixture().start('elect', 'silent', '--', 'sh', '-c', `${SHOW}; read line`);
  const forced = await fixture().json(0, 'resign', 'silent', '--yes', '--force');
  expect(forced).toMatchObject({ result: 'resigned', forced: true });
  await candidate.printed(/pid/);
  const taken = await fixture().mustLease('silent');
  expect(notesOf(taken)).toEqual({});
  expect(lastTerm(taken)).toMatchObject({ leader: 'old', reason: 'forced' });
  expect(taken.spec?.leaseTransitions).toBe(5);
  expect(await candidate.goOn()).toMatchObject({ code: 0 });
  await until(
    () => fixture().mustLease('silent'),
    (lease) => lease.spec?.holderIdentity === '',
  );
  expect((await fixture().run('resign', 'silent', '--yes')).code).toBe(81);
  expect((await fixture().run('resign', 'nothing', '--yes')).code).toBe(66);
});
