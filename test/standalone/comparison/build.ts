import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Nest from '../../../src/adapters/nestjs/index.ts';
import type * as Redlock from '../../../src/adapters/redlock/index.ts';
import type * as Library from '../../../src/index.ts';
import type * as Server from '../../../src/lock-server/server/serve.ts';
import type * as Testing from '../../../src/testing/index.ts';
import { ROOT } from '../../../harness/util/root.ts';

/** The entry points of one version. Programs must not import the library in any other way. */
export interface Build {
  readonly library: typeof Library;
  readonly testing: typeof Testing;
  readonly redlock: typeof Redlock;
  readonly nest: typeof Nest;
  /** Runs a lock server in a given client. No package exports that, so it comes from the version's sources. */
  readonly server: typeof Server;
}

/** @param release - the directory of a released package; by default, the sources of the checkout are loaded */
export async function loadBuild(release: string | undefined): Promise<Build> {
  const load = (source: string, built = source): Promise<unknown> => {
    const file = release
      ? join(release, 'dist', built, 'index.js')
      : join(ROOT, 'src', source, 'index.ts');
    return import(pathToFileURL(file).href);
  };
  const server = pathToFileURL(join(release ?? ROOT, 'src/lock-server/server/serve.ts'));
  return {
    server: (await import(server.href)) as unknown,
    library: await load('.'),
    testing: await load('testing'),
    redlock: await load('adapters/redlock', 'redlock'),
    nest: await load('adapters/nestjs', 'nestjs'),
  } as Build;
}
