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
