// @module-tag long
import { expect, test } from 'vitest';
import { MAIN, Program } from '../../../harness/process/program.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();

test.each(['exec', 'elect'])(
  '%s fails if it would take a flag of the command, and `--` fixes that',
  async (verb) => {
    const { run, namespace } = fixture();
    const command = ['echo', 'restart', '-n', namespace];
    expect(await run(verb, 'web', ...command)).toMatchObject({
      code: 64,
      output: '',
      errors:
        "leasehold: '-n' could be meant for leasehold or for the command. Put the flags for leasehold first, and then '--' before the command\n",
    });
    expect(await run(verb, 'web', `-n=${namespace}`, '--', ...command, '-n=1')).toMatchObject({
      code: 0,
      output: `restart -n ${namespace} -n=1\n`,
      errors: '',
    });
  },
);

test.each(['-x1', '-x\t1'])('the suggested command resumes the lock %j in sh', async (name) => {
  const { output } = await fixture().run('resize', '--permits', '0', '-y', '--', name);
  const [, words = ''] = /To end the pause: (?:npx )?leasehold resume (.*)/.exec(output) ?? [];
  const args = ['-c', `"$0" "$1" resume -y -o=json ${words}`, process.execPath, MAIN];
  expect(await Program.spawn('sh', args, fixture().environment).finished).toMatchObject({
    code: 0,
  });
  expect(await fixture().run('exec', '--try', '--', name, 'true')).toMatchObject({ code: 0 });
});

test('exec --permits runs that many commands at a time', async () => {
  const { start, run } = fixture();
  const words = ['exec', 'tests', '--permits', '2'];
  const hold = (): Program => start(...words, '--', 'sh', '-c', 'echo up; read line');
  const [first, second] = [hold(), hold()];
  await Promise.all([first.printed(/up/), second.printed(/up/)]);
  expect(await run(...words, '--try', '--', 'true')).toMatchObject({ code: 75 });
  const third = hold();
  await expect.poll(() => fixture().waiters('tests')).toBe(1);
  expect(third.output).toBe('');
  await first.goOn();
  expect(await third.goOn()).toMatchObject({ code: 0, output: 'up\n' });
  await second.goOn();
});

test.each([
  ['--permits', '0'],
  ['--permits', '1.5'],
  ['--cleanup-timeout', '30'],
  ['--forward-to', 'child'],
])('exec rejects %s %s', async (flag, value) => {
  const ended = await fixture().run('exec', 'web', flag, value, '--', 'echo', 'ran');
  expect(ended).toMatchObject({ code: 64, output: '' });
  expect(ended.errors).toContain(flag);
});

test.each(['ls', 'operator'])('%s rejects -n= as an empty namespace', async (command) => {
  const { code, errors } = await Program.start([command, '-n='], fixture().environment).finished;
  expect(code).toBe(64);
  expect(errors).toContain('namespace "" is not');
});
