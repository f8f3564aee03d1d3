// @module-tag long
import { writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { LONG_TERM, LONG_TTL } from '../../../harness/util/durations.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';
import { saveProgram } from '../../support/leader-program.ts';

const ELECTION = `leasehold.election('x', ${JSON.stringify({ ...LONG_TERM, retryPeriod: '200ms' })})`;
const directory = useDirectory();

/** Starts a program, and waits until it prints `works`. */
async function working(code: string, { options = {}, flags = [] as string[] } = {}) {
  const server = await ApiServer.start();
  onTestFinished(() => server.stop());
  const kubeconfig = directory('kubeconfig');
  await writeFile(kubeconfig, server.kubeconfig());
  const head = `
    import { connect, untilAborted } from 'leasehold';
    const leasehold = await connect(${JSON.stringify({ kubeconfig, ttl: LONG_TTL, ...options })});`;
  const path = await saveProgram(directory('app.mjs'), head + code);
  const program = Program.spawn(process.execPath, [...flags, path], {});
  await program.printed(/works/);
  const request = (method: string) =>
    server.handler.handle({
      method,
      url: '/apis/coordination.k8s.io/v1/namespaces/default/leases/x',
      headers: { authorization: `Bearer ${server.handler.tokens.ofUser('admin')}` },
      body: '',
    });
  const holder = (): unknown =>
    server.handler.store.list('leases').find(({ metadata }) => metadata.name === 'x')?.spec;
  return { program, holder, deleteLease: () => request('DELETE') };
}

const LISTEN = `process.once('SIGTERM', stopped.resolve);`;

it.each([
  ['before the campaign', LISTEN, ''],
  ['during the term', '', LISTEN],
])(
  'a leader resigns if its own SIGTERM listener, added %s, ends the callback',
  async (_, before, inside) => {
    const { program, holder } = await working(`
    const stopped = Promise.withResolvers();
    ${before}
    await ${ELECTION}.run(async ({ signal }) => {
      ${inside}
      console.log('works');
      await Promise.race([stopped.promise, untilAborted(signal)]);
    });
    await leasehold.close();`);
    expect(await program.end('SIGTERM')).toMatchObject({ code: 0, errors: '' });
    expect(holder()).toMatchObject({ holderIdentity: '' });
  },
);

const STUCK_LEADER = `
  await ${ELECTION}.run(() => {
    console.log('works');
    return new Promise(() => setInterval(() => undefined, 1_000));
  });`;

it('SIGTERM ends a stuck leader without a listener at once', async () => {
  const { program } = await working(STUCK_LEADER);
  expect(await program.end('SIGTERM')).toMatchObject({ signal: 'SIGTERM' });
});

it('a stuck leader exits after its loss', async () => {
  const { program, deleteLease } = await working(STUCK_LEADER);
  deleteLease();
  const { code, errors } = await program.finished;
  expect(code).toBe(1);
  expect(errors).toContain('exiting because of exitOnStuckWork');
});

it('a stuck leader under a debugger is only reported', async () => {
  const report = `process.on('warning', ({ message }) => console.log(message));`;
  const { program, deleteLease } = await working(report + STUCK_LEADER, {
    flags: ['--inspect=127.0.0.1:0'],
  });
  deleteLease();
  // This warning comes 4 s after the exit was due.
  await program.printed(/is still running/);
  expect(await program.end('SIGKILL')).toMatchObject({ signal: 'SIGKILL' });
});

it('a script whose stopped run of a job never settles ends after close(), and not at the next tick', async () => {
  const { program } = await working(`
    const stop = new AbortController();
    const hang = () => new Promise(() => (console.log('works'), stop.abort()));
    const job = leasehold.job('x', { cron: '0 0 1 1 *', atMost: '3s' });
    await job.tryRun(hang, { signal: stop.signal }).catch(() => {});
    await leasehold.close();`);
  expect(await program.finished).toMatchObject({ code: 0 });
});

it.each([
  ['without a listener', '', { signal: 'SIGTERM' }],
  ['with a listener', `process.on('SIGTERM', () => {});`, { code: 0 }],
])('SIGTERM leaves a lock of acquire() held until its release, %s', async (_, listen, end) => {
  const { program, holder } = await working(
    `${listen}
    const held = await leasehold.lock('x').acquire();
    console.log('works');
    await untilAborted(held.signal);
    await new Promise(setImmediate);
    console.log('stops with', held.valid);
    await held.release();`,
    { options: { releaseOnSignals: true } },
  );
  expect(await program.end('SIGTERM')).toMatchObject(end);
  expect(program.output).toContain('stops with true');
  expect(holder()).toBeUndefined();
});
