// @module-tag long
import { describe, expect, test } from 'vitest';
import { MAIN, Program, type Finished } from '../../../harness/process/program.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { useFixture } from '../../support/fixture.ts';
import { storeReservation } from './store-reservation.ts';

const fixture = useFixture();

const reserve = (owner: string, ...flags: readonly string[]): Promise<Finished> =>
  fixture().run('reserve', 'prod', '--owner', owner, ...flags);

/** Runs leasehold with words that a user has pasted into a shell. */
function paste(words: string): Promise<Finished> {
  const args = ['-c', `"$0" "$1" ${words}`, process.execPath, MAIN];
  return Program.spawn('sh', args, fixture().environment).finished;
}

function adviceIn(text: string, pattern: RegExp): string {
  expect(text).toMatch(pattern);
  return pattern.exec(text)?.[1] ?? '';
}

const unreserveWith = (owner: string): Promise<Finished> =>
  paste(`unreserve prod ${owner} -n ${fixture().namespace}`);

test.each([
  ['exec', '--', 'true'],
  ['elect', '--', 'true'],
  ['reserve', '--owner', 'run-7'],
])('%s refuses a name with invisible characters', async (verb, ...rest) => {
  for (const name of ['prod\r', ' prod', 'pr\u200bod']) {
    const { code, errors } = await fixture().run(verb, name, ...rest);
    expect(code).toBe(64);
    expect(errors).toMatch(/^leasehold: the name \$?'.*' has invisible characters/);
  }
});

test.each([
  ['run-7\r', String.raw`$'run-7\015'`],
  ['run\t7', String.raw`$'run\0117'`],
  ['run-7 ', "'run-7 '"],
])('reserve refuses the owner %j, and prints its spelling', async (owner, spelling) => {
  const { errors, ...rest } = await reserve(owner);
  expect(rest).toMatchObject({ code: 64, output: '' });
  expect(errors).toContain(`the owner ${spelling} has invisible characters`);
});

test('unreserve ends a stored reservation whose name and owner have invisible characters', async () => {
  await storeReservation(fixture(), 'prod\r', 'bob\r');
  const { lease } = leaseName('prod\r');
  expect(await fixture().lease(lease)).toBeDefined();
  expect(await fixture().run('unreserve', 'prod\r', '--owner', 'bob\r')).toMatchObject({ code: 0 });
  expect(await fixture().lease(lease)).toBeUndefined();
});

test('unreserve shows the invisible characters of a name that it does not find', async () => {
  const { errors } = await fixture().run('unreserve', 'prod ', '--owner', 'bob');
  expect(errors).toContain("bob has not reserved lock 'prod ' in");
});

test.each([
  ['Alice@Example.com', 'alice@example.com'],
  ['run-7 ', 'run-7'],
])('unreserve names the owner %j if it is given %j', async (stored, typed) => {
  await storeReservation(fixture(), 'prod', stored);
  const { errors, ...rest } = await fixture().run('unreserve', 'prod', '--owner', typed);
  expect(rest).toMatchObject({ code: 0, output: '' });
  await unreserveWith(adviceIn(errors, /reserved with (--owner .*)/));
  expect(await fixture().lease('prod')).toBeUndefined();
});

test('unreserve names a waiting owner, and cancels its run', async () => {
  await reserve('alice');
  const waiter = fixture().start('reserve', 'prod', '--owner', 'Bob');
  await waiter.printedToStderr(/waiting for it/);
  const missed = await fixture().run('unreserve', 'prod', '--owner', 'bob');
  const { errors } = await unreserveWith(adviceIn(missed.errors, /waiting with (--owner .*)/));
  expect(errors).toContain('removed Bob from the queue of lock prod');
  expect(await waiter.finished).toMatchObject({ code: 79 });
});

test('unreserve prints one line for a free lock', async () => {
  expect(await fixture().run('unreserve', 'prod', '--owner', 'bob')).toMatchObject({
    code: 0,
    errors: `leasehold: bob has not reserved lock prod in namespace ${fixture().namespace}\n`,
  });
});

test('an empty reason before --try is an error, unless it is quoted', async () => {
  const command = `reserve prod -n ${fixture().namespace} --owner`;
  const unquoted = await paste(`${command} alice --reason $UNSET --try`);
  expect(unquoted.code).toBe(64);
  expect(unquoted.errors).toContain("'--reason' has no value, because '--try' follows it");
  expect(await paste(`${command} alice --reason=--try`)).toMatchObject({ code: 0 });
  const quoted = await paste(`${command} bob --reason "$UNSET" --try`);
  expect(quoted.code).toBe(75);
  expect(quoted.errors).toMatch(/^leasehold: lock prod is taken/);
});

describe.each([
  ['exec', ['--', 'true']],
  ['reserve', ['--owner', 'bob']],
])('%s with other --permits than the holder', (verb, rest) => {
  const run = (...flags: readonly string[]): Promise<Finished> =>
    fixture().run(verb, 'prod', '--try', ...flags, ...rest);

  async function mismatch(...flags: readonly string[]): Promise<string> {
    const { code, errors } = await run(...flags);
    expect(code).toBe(70);
    return errors;
  }

  test('advises the number of a semaphore', async () => {
    await reserve('alice', '--permits', '3');
    const permits = adviceIn(await mismatch(), /pass --permits (\d+) to run beside/);
    expect(await mismatch('--permits', '2')).toContain(`pass --permits ${permits}.`);
    expect(await run('--permits', permits)).toMatchObject({ code: 0 });
  });

  test('advises a resize, after which its own number works', async () => {
    await reserve('alice', '--permits', '3');
    const resize = adviceIn(await mismatch('--permits', '2'), /leasehold (resize .*)/);
    expect(await paste(`${resize} --yes`)).toMatchObject({ code: 0 });
    expect(await run('--permits', '2')).toMatchObject({ code: 0 });
  });

  test("keeps a holder's lower limit", async () => {
    await reserve('alice', '--permits', '1');
    const { code, errors } = await run('--permits', '2');
    expect(code).toBe(75);
    expect(errors).toMatch(/limits\s+it\s+to\s+1\s+permit/);
  });

  test('advises no --permits for a lock', async () => {
    await reserve('alice');
    expect(await mismatch('--permits', '2')).toContain('remove --permits');
    expect(await run()).toMatchObject({ code: 75 });
  });

  test('has an exit code that the help explains once', async () => {
    const { output } = await fixture().run(verb, '--help');
    expect(output.match(/^ {2}70 .*/gm)).toEqual([expect.stringContaining('--permits')]);
  });
});
