import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from 'vitest';
import type { Leasehold } from '../../src/index.ts';
import { ApiServer, connectToServer } from '../../src/testing/index.ts';
import { useDirectory } from '../cli/directory.ts';
import { Program, eventually, hasTerminal } from '../cli/program.ts';

const APPLICATION = fileURLToPath(new URL('ending.ts', import.meta.url));

const directory = useDirectory();
let server: ApiServer;
let other: Leasehold;

beforeAll(async () => {
  server = await ApiServer.start();
  await writeFile(directory('kubeconfig'), server.kubeconfig());
  other = await connectToServer(server, { identity: 'other' });
  await other.lock('busy').acquire();
  await other.election('busy-election').acquire();
  return async () => {
    await other.close();
    await server.stop();
  };
});

let started = 0;

/** An application that works, and the names of all Leases in which anything of it is left. */
async function working(
  option: string,
  start: (words: string[]) => Program = (words) => Program.spawn(process.execPath, words, {}),
): Promise<{ readonly program: Program; readonly left: () => string[] }> {
  started += 1;
  const identity = `application-${String(started)}`;
  const program = start([APPLICATION, directory('kubeconfig'), identity, option]);
  const left = (): string[] =>
    server.handler.store
      .list('leases')
      .filter((lease) => JSON.stringify(lease).includes(`${identity}-`))
      .map(({ metadata }) => metadata.name ?? '');
  await program.printed(/works/);
  await eventually('its place in the queue', () => left().includes('busy'));
  return { program, left };
}

it('a heartbeat that nobody needs ends after `restAfter`', async () => {
  const sessions = (identity: string): unknown[] =>
    server.handler.store
      .list('leases')
      .filter(({ metadata }) => metadata.name?.startsWith(identity));
  await using never = await connectToServer(server, { identity: 'never', restAfter: Infinity });
  await using soon = await connectToServer(server, { identity: 'soon', restAfter: '1s' });
  for (const client of [never, soon]) await client.lock('once').run(() => undefined);
  await eventually('the end of the session', () => sessions('soon').length === 0);
  expect(sessions('never')).toHaveLength(1);
});

describe('an application that catches nothing', () => {
  it.each([
    ['SIGTERM', 'releaseOnSigterm'],
    ['SIGTERM', 'releaseOnSignals'],
    ['SIGINT', 'releaseOnSignals'],
    ['SIGHUP', 'releaseOnSignals'],
  ] as const)('leaves nothing behind when it ends by %s, with %s', async (signal, option) => {
    const { program, left } = await working(option);
    expect(await program.end(signal)).toMatchObject({ code: null, signal, errors: '' });
    expect(program.output).toMatch(/stops\nstopped\n$/);
    expect(left()).toEqual([]);
  });

  it('ends by Ctrl-C as without us where it is to release on SIGTERM alone', async () => {
    const { program, left } = await working('releaseOnSigterm');
    expect(await program.end('SIGINT')).toMatchObject({ code: null, signal: 'SIGINT' });
    expect(left()).toContain('busy');
  });
});

describe.skipIf(!hasTerminal)('in a terminal', () => {
  const inTerminal = (words: string[]): Program => Program.spawnInTerminal(words, {});

  it('Ctrl-C releases', async () => {
    const { program, left } = await working('releaseOnSignals', inTerminal);
    program.write('\u0003');
    expect(await program.finished).toMatchObject({ code: 130 });
    expect(program.output).toMatch(/stopped/);
    expect(left()).toEqual([]);
  });

  it('a second one ends it at once', async () => {
    const forAnHour = (words: string[]): Program => inTerminal([...words, '3600000']);
    const { program, left } = await working('releaseOnSignals', forAnHour);
    // For a moment it may be the first one, told twice.
    const typing = setInterval(() => program.write('\u0003'), 110);
    expect(await program.finished).toMatchObject({ code: 130 });
    clearInterval(typing);
    expect(program.output).not.toMatch(/stopped/);
    expect(left()).not.toEqual([]);
  });

  it('its end releases, although the application still writes to it', async () => {
    const { program, left } = await working('releaseOnSignals', inTerminal);
    program.child.kill('SIGKILL');
    await eventually('the release of everything', () => left().length === 0);
  });
});
