// @module-tag long
import { expect, test } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();

function step(variables: Readonly<Record<string, string>>, ...flags: readonly string[]): Program {
  const { namespace, environment } = fixture();
  const words = ['exec', 'web', '-n', namespace, '--ttl', LONG_TTL, ...flags, '--', 'echo', 'ran'];
  return Program.start(words, { ...environment, ...variables });
}

async function holder(): Promise<{ program: Program; session: string }> {
  const program = fixture().start('exec', 'web', '--', 'sh', '-c', 'echo up; read line');
  await program.printed(/up/);
  return { program, session: (await fixture().mustLease('web')).spec?.holderIdentity ?? '' };
}

test('exec names the holder for which it waits only in CI, and without --verbose', async () => {
  const { program, session } = await holder();
  const [cron, verbose] = [step({}), step({ CI: 'true' }, '--verbose')];
  // These two start first, so they have had as much time to print as the step in CI.
  await expect.poll(() => fixture().waiters('web')).toBe(2);
  const inCi = step({ CI: 'true' });
  await inCi.printedToStderr(/\n/);
  expect(inCi.errors).toMatch(
    new RegExp(`^leasehold: waiting for lock web: held by ${session} for [^\n]*\n$`),
  );
  await program.goOn();
  for (const { finished } of [cron, verbose, inCi])
    expect(await finished).toMatchObject({ code: 0, output: 'ran\n' });
  expect(cron.errors).toBe('');
  expect(verbose.errors).toMatch(/^(\{.*\}\n)+$/);
});

test('in CI, exec names a reservation once, with a command that ends it', async () => {
  await fixture().run('reserve', 'web', '--owner', 'alice');
  const waiter = step({ CI: 'true' });
  const advice = /reservation of alice .* leasehold (unreserve .* --kubeconfig .*)\n/;
  const [, command = ''] = await waiter.printedToStderr(advice);
  await Program.start(command.split(' '), {}).finished;
  expect(await waiter.finished).toMatchObject({ code: 0, output: 'ran\n' });
  expect(waiter.errors.match(/reservation of alice/g)).toHaveLength(1);
});

test('exec --try names a reservation as reserve --try does', async () => {
  await fixture().run('reserve', 'web', '--owner', 'alice', '--reason', 'demo');
  const message =
    /^leasehold: lock web is taken: held by a reservation of alice \("demo"\) for .*\n$/;
  const tries = [
    step({}, '--try'),
    step({ CI: 'true' }, '--try'),
    fixture().start('reserve', 'web', '--owner', 'bob', '--try'),
  ];
  for (const { finished } of tries) {
    const { errors, ...rest } = await finished;
    expect(rest).toMatchObject({ code: 75, output: '' });
    expect(errors).toMatch(message);
  }
});

/** Starts a command outside CI and, unlike the fixture, with its default TTL. */
function withDefaults(line: string, ...words: readonly string[]): Program {
  const { namespace, environment } = fixture();
  return Program.start(['-n', namespace, ...line.split(' '), ...words], environment);
}

test('exec and reserve have a TTL of 5 minutes', async () => {
  const first = withDefaults('exec web -- sh -c', 'echo up; read line');
  await first.printed(/up/);
  const second = withDefaults('reserve web --owner bob');
  await second.printedToStderr(/waiting for it/);
  const { annotations } = (await fixture().mustLease('web')).metadata;
  expect(JSON.stringify(annotations).match(/\bttl=\d+/g)).toEqual(['ttl=300', 'ttl=300']);
  await first.goOn();
  await second.finished;
});

test('behind a killed holder, commands print the length of the wait, and a command that ends it', async () => {
  await (await holder()).program.killAll();
  const waiters = [withDefaults('exec web -- true')];
  await expect.poll(() => fixture().waiters('web')).toBe(1);
  waiters.push(withDefaults('reserve web --owner bob'));
  const advice = /seems dead.* loses the lock in \d+ s; .* leasehold (release .*)\n/;
  const matches = await Promise.all(waiters.map((waiter) => waiter.printedToStderr(advice)));
  const [command = '', other] = matches.map(([, text]) => text);
  expect(other).toBe(command);
  for (const line of ['exec web --try -- true', 'reserve web --owner eve --try']) {
    const { code, errors } = await withDefaults(line).finished;
    expect(code).toBe(75);
    expect(errors).toContain(command);
  }
  expect(await Program.start([...command.split(' '), '--yes'], {}).finished).toMatchObject({
    code: 0,
  });
  for (const { finished } of waiters) {
    const { code, errors } = await finished;
    expect(code).toBe(0);
    expect(errors.match(/seems dead/g)).toHaveLength(1);
  }
});

test.each([
  [['/usr/bin/psql', '-phunter2'], true],
  [['PGPASSWORD=hunter2', 'psql'], false],
  [['psql -phunter2 shop'], false],
])(
  'for the command %j, exec stores no password, and stores the program: %s',
  async (words, isStored) => {
    await fixture().run('reserve', 'web', '--owner', 'alice');
    const waiter = fixture().start('exec', 'web', '--', ...words);
    await expect.poll(() => fixture().waiters('web')).toBe(1);
    const stored = JSON.stringify(await fixture().mustLease('web'));
    expect(stored).not.toContain('hunter2');
    expect(stored.includes('psql')).toBe(isStored);
    await waiter.end();
  },
);
