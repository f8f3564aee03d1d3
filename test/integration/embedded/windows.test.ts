import { describe, expect, test } from 'vitest';
import { leaseNames } from '../../../harness/cluster/helpers.ts';
import { Program } from '../../../harness/process/program.ts';
import { useFixture } from '../../support/fixture.ts';
import { AS_ON_WINDOWS } from '../../support/windows.ts';

const fixture = useFixture();

function start(command: string, ...words: readonly string[]): Program {
  const { environment, namespace } = fixture();
  return Program.start([command, '-n', namespace, ...words], { ...environment, ...AS_ON_WINDOWS });
}

describe('on Windows', () => {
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
