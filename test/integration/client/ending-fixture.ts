import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { beforeAll } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';
import { Program, eventually } from '../../../harness/process/program.ts';
import { LONG_TERM, LONG_TTL } from '../../../harness/util/durations.ts';

const APPLICATION = fileURLToPath(new URL('ending.ts', import.meta.url));

interface Application {
  readonly program: Program;
  /** The names of all Leases that still mention the application. */
  readonly left: () => string[];
}

interface Fixture {
  readonly server: () => ApiServer;
  /**
   * Starts the test application `ending.ts`. Resolves when the application holds one lock and waits for a second lock.
   */
  readonly working: (option: string, start?: (args: string[]) => Program) => Promise<Application>;
}

/**
 * Starts an API server for all tests of a file. Another client holds the lock `busy` and leads the election
 * `busy-election`, so that the test application has to wait for both.
 */
export function useShutdownFixture(): Fixture {
  const directory = useDirectory();
  let server: ApiServer;
  let other: Leasehold;

  beforeAll(async () => {
    server = await ApiServer.start();
    await writeFile(directory('kubeconfig'), server.kubeconfig());
    other = await connectToServer(server, { identity: 'other', ttl: LONG_TTL });
    await other.lock('busy').acquire();
    await other.election('busy-election', LONG_TERM).acquire();
    return async () => {
      await other.close();
      await server.stop();
    };
  });

  let started = 0;

  async function working(
    option: string,
    start: (args: string[]) => Program = (args) => Program.spawn(process.execPath, args, {}),
  ): Promise<Application> {
    started += 1;
    const identity = `application-${started}`;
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

  return { server: () => server, working };
}
