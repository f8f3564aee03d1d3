/** Tests of `leasehold elect` in which a term expires in real time. */
import { expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { eventually, printIfAliveCommand } from '../../../harness/process/program.ts';

const fixture = useFixture();
const SHOW = 'echo "pid $$ $LEASEHOLD_ELECTION $LEASEHOLD_IDENTITY $LEASEHOLD_FENCE"';
const TIMES = ['--lease-duration', '6s', '--renew-deadline', '4s', '--retry-period', '500ms'];

test('the command of a killed leader is terminated before another candidate can lead', async () => {
  const stubborn = `trap "" TERM; ${SHOW}; while :; do sleep 0.05; done`;
  const leader = fixture().start('elect', 'killed', ...TIMES, '--', 'sh', '-c', stubborn);
  const [, id] = await leader.printed(/pid (\d+)/);
  const probe = `${printIfAliveCommand(Number(id))}; echo mine`;
  const next = fixture().start('elect', 'killed', ...TIMES, '--', 'sh', '-c', probe);
  leader.child.kill('SIGKILL');
  expect(await next.finished).toMatchObject({ code: 0, output: 'mine\n' });
});

test('after SIGTERM, a leader that loses its leadership does not campaign again', async () => {
  const script = `trap "echo told" TERM; ${SHOW}; while :; do sleep 0.05; done`;
  const leader = fixture().start('elect', 'told', ...TIMES, '--', 'sh', '-c', script);
  await leader.printed(/pid/);
  leader.child.kill('SIGTERM');
  await leader.printed(/told/);
  await fixture().deleteLease('told');
  expect(await leader.finished).toMatchObject({ code: 143 });
  expect(leader.output.match(/pid/g)).toHaveLength(1);
});

// A candidate with a higher priority waits for one lease duration before it asks the leader to resign.
test('the leader hands over to a higher-priority candidate, and `leasehold describe` lists both candidates', async () => {
  const startCandidate = (identity: string, priority: string) => {
    const own = ['--identity', identity, '--priority', priority, '--value', `at ${identity}`];
    const command = ['--', 'sh', '-c', `${SHOW}; exec sleep 1000`];
    return fixture().start('elect', 'rated', ...TIMES, ...own, ...command);
  };
  const low = startCandidate('low', '1');
  await low.printed(/pid \d+ rated low/);
  const high = startCandidate('high', '2');
  await high.printed(/pid \d+ rated high/);
  await low.printedToStderr(/was asked to resign/);
  const output = await eventually('the former leader among the candidates', async () => {
    const described = await fixture().run('describe', 'rated');
    return described.output.includes('low: priority') ? described.output : undefined;
  });
  expect(output).toMatch(/^Value +at high$/m);
  expect(output).toMatch(/^Priority +2$/m);
  expect(output).toMatch(/^Candidates +2 with a priority, highest first$/m);
  expect(output).toMatch(
    /^ {2}high: priority 2, leads, session .+\n {2}low: priority 1, session /m,
  );
  for (const program of [low, high]) expect(await program.end()).toMatchObject({ code: 143 });
});
