import { mkdir, rm, writeFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { leaseNames } from '../../../harness/cluster/helpers.ts';
import { kubeconfigOf } from '../../../harness/cluster/kubeconfig.ts';
import { MAIN, Program } from '../../../harness/process/program.ts';
import { useDirectory } from '../../support/directory.ts';
import { useFixture } from '../../support/fixture.ts';
import { AS_ON_WINDOWS } from '../../support/windows.ts';

const fixture = useFixture();
const directory = useDirectory();

function start(command: string, ...words: readonly string[]): Program {
  const { environment, namespace } = fixture();
  return Program.start([command, '-n', namespace, ...words], { ...environment, ...AS_ON_WINDOWS });
}

/** Returns an environment with `npm.cmd`, and a fake cmd.exe that prints its arguments and exits with this code. */
async function withBatchFile(code: number): Promise<Record<string, string>> {
  const comspec = directory('cmd.exe');
  await writeFile(comspec, `#!/bin/sh\necho "$@" >&2\nexit ${code}\n`, { mode: 0o755 });
  await writeFile(directory('npm.cmd'), '');
  // Only one extension, because cross-spawn splits the list by the delimiter of the real platform.
  return { ...AS_ON_WINDOWS, comspec, TEMP: directory(), PATH: directory(), PATHEXT: '.cmd' };
}

describe('on Windows', () => {
  test('dev starts npm.cmd through cmd.exe, and returns its exit code', async () => {
    const program = Program.start(['dev', '--', 'npm', 'start'], await withBatchFile(3));
    const { code, errors } = await program.finished;
    expect(errors).toMatch(/\/c .*npm\.cmd.*start/);
    expect(code).toBe(3);
  });

  test('dev reports a command that is not in the PATH', async () => {
    const program = Program.start(['dev', '--', 'missing'], await withBatchFile(1));
    const { code, errors } = await program.finished;
    expect(errors).toContain('missing: command not found');
    expect(code).toBe(127);
  });

  test('a credential plugin that is a batch file starts through cmd.exe', async () => {
    const kubeconfig = directory('kubeconfig');
    const exec = { command: 'npm', args: ['token'] };
    await writeFile(kubeconfig, kubeconfigOf({ server: fixture().cluster.url }, { exec }));
    const program = Program.start(['ls', '--kubeconfig', kubeconfig], await withBatchFile(3));
    expect((await program.finished).errors).toMatch(/\/c .*npm\.cmd.*token/);
  });

  test('a credential plugin whose arguments cmd.exe cannot take is a configuration error', async () => {
    const kubeconfig = directory('kubeconfig');
    const exec = { command: 'npm', args: ['two\nlines'] };
    await writeFile(kubeconfig, kubeconfigOf({ server: fixture().cluster.url }, { exec }));
    const program = Program.start(['ls', '--kubeconfig', kubeconfig], await withBatchFile(3));
    const { code, errors } = await program.finished;
    expect(errors).toMatch(/npm.*cannot contain line breaks/s);
    expect(code).toBe(78);
  });

  describe('a credential plugin', () => {
    /** Runs `ls` in a directory that contains this file, and returns its stderr. */
    async function lsBeside(file: string, exec: object, path = directory()): Promise<string> {
      const [kubeconfig, cwd] = [directory('kubeconfig'), directory('project')];
      await rm(cwd, { recursive: true, force: true });
      await mkdir(cwd);
      await writeFile(directory(`project/${file}`), '');
      await writeFile(kubeconfig, kubeconfigOf({ server: fixture().cluster.url }, { exec }));
      const environment = { ...(await withBatchFile(3)), PATH: path, PATHEXT: '.exe;.cmd;.js' };
      const ls = [process.execPath, MAIN, 'ls', '--kubeconfig', kubeconfig];
      const program = Program.spawn(
        '/bin/sh',
        ['-c', 'cd "$0" && exec "$@"', cwd, ...ls],
        environment,
      );
      return (await program.finished).errors;
    }

    test.each([
      ['npm', 'npm.cmd'],
      ['npm', 'npm.js'],
      ['npm.cmd', 'npm.cmd'],
    ])(
      '%s starts from the PATH, although the working directory has %s',
      { tags: 'long' },
      async (command, file) => {
        const errors = await lsBeside(file, { command }, `missing;.;"${directory()}"`);
        expect(errors).toContain(directory('npm.cmd'));
      },
    );

    test('that is only in the working directory is not started', async () => {
      const errors = await lsBeside('login.cmd', { command: 'login' }, '.;');
      expect(errors).toMatch(/^leasehold: .*no such program in the PATH/s);
    });

    test('starts from the working directory if the kubeconfig has its path', async () => {
      const command = directory('project/login.cmd');
      expect(await lsBeside('login.cmd', { command })).toMatch(/\/c .*project\/login\.cmd/);
    });

    test('is looked up in the PATH that the kubeconfig sets', async () => {
      const exec = { command: 'login', env: [{ name: 'Path', value: directory('project') }] };
      expect(await lsBeside('login.cmd', exec)).toMatch(/\/c .*project\/login\.cmd/);
    });
  });

  test.each([
    ['exec', []],
    ['elect', []],
    ['elect', ['--http', '127.0.0.1:0']],
  ])('%s %j refuses to run a command, and points to WSL', async (command, flags) => {
    const program = start(command, 'one', ...flags, '--', 'echo', 'started');
    const { code, output, errors } = await program.finished;
    expect({ code, output }).toEqual({ code: 64, output: '' });
    expect(errors).toMatch(/^leasehold: on Windows, .* WSL.*\n$/);
    expect(await leaseNames(fixture().cluster, fixture().namespace)).toEqual([]);
  });

  test('elect --http without a command becomes the leader', async () => {
    const program = start('elect', 'one', '--http', '127.0.0.1:0');
    const [, port = ''] = await program.printedToStderr(/at port (\d+)/);
    const status = async (): Promise<number> =>
      (await fetch(`http://127.0.0.1:${port}/leader`)).status;
    await expect.poll(status).toBe(200);
    expect(await program.end()).toMatchObject({ code: 0 });
  });

  test('run starts its command, because it never has to stop that command', async () => {
    const program = Program.start(['run', '--', 'echo', 'started'], AS_ON_WINDOWS);
    expect(await program.finished).toMatchObject({ code: 0, output: 'started\n' });
  });
});
