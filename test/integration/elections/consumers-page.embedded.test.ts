// @module-tag long
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { Program } from '../../../harness/process/program.ts';
import { useFixture } from '../../support/fixture.ts';
import { DRAINING, drainingLeader, saveProgram } from '../../support/leader-program.ts';

const GUIDE = 'docs/guides/elections.md';
const CLIENT = 'docs/reference/client.md';
const RECIPE = 'examples/leader-queue/README.md';

const fixture = useFixture();
const save = (name: string, code: string) => saveProgram(join(fixture().directory, name), code);
const holder = async () => (await fixture().mustLease('orders')).spec?.holderIdentity;

async function start(code: string): Promise<Program> {
  const variables = await fixture().programEnvironment();
  const program = Program.spawn(process.execPath, [await save('app.mjs', code)], variables);
  await program.printed(/leading/);
  return program;
}

async function finishDraining(program: Program): Promise<void> {
  const [, pid] = await program.printed(DRAINING);
  process.kill(Number(pid), 'SIGUSR2');
}

test.each([true, false])(
  'a listener for unhandledRejection resigns before the exit only if it is bound: %s',
  async (isBound) => {
    const block = codeBlockWith(CLIENT, 'unhandledRejection');
    const setUp = isBound ? block : block.replace('AsyncResource.bind', '');
    const program = await start(
      drainingLeader('orders', { setUp, work: 'Promise.reject(new Error());' }),
    );
    if (isBound) await finishDraining(program);
    expect(await program.finished).toMatchObject({ code: 1 });
    expect((await holder()) === '').toBe(isBound);
  },
);

test.each([true, false])(
  'a worker of node:cluster resigns only if the primary forwards SIGTERM: %s',
  async (forwards) => {
    await save('worker.mjs', drainingLeader('orders'));
    const program = await start(`
    ${forwards ? codeBlockWith(CLIENT, 'node:cluster') : "import cluster from 'node:cluster';"}
    if (cluster.isPrimary) cluster.fork();
    else await import('./worker.mjs');`);
    const finished = program.end();
    if (forwards) await finishDraining(program);
    await finished;
    expect((await holder()) === '').toBe(forwards);
  },
);

test('a worker of node:cluster that closes its election first can take a lock while it drains, and exits', async () => {
  await save(
    'worker.mjs',
    `
    import { untilAborted } from 'leasehold';
    async function lead({ signal }) {
      console.log('leading');
      await untilAborted(signal);
      await leasehold.lock('job').run(() => console.log('drained'));
    }
    ${codeBlockWith(RECIPE, 'unless-handled')}
    process.exit();`,
  );
  const program = await start(`
    ${codeBlockWith(CLIENT, 'node:cluster')}
    if (cluster.isPrimary) cluster.fork();
    else await import('./worker.mjs');`);
  expect((await program.end()).output).toContain('drained');
});

test('each instance under its own leasehold dev leads', async () => {
  const path = await save('leader.mjs', codeBlockWith(GUIDE, 'const createConsumer'));
  const variables = { TMPDIR: fixture().directory };
  const programs = [1, 2].map(() =>
    Program.start(['dev', '--', process.execPath, path], variables),
  );
  for (const program of programs) await program.printed(/leading/);
  for (const program of programs) expect((await program.end()).output).toContain('stopped');
});
