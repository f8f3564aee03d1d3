import { cp, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { DIST, buildIfChanged } from '../../support/built.ts';
import type { Runner } from './runner.ts';

/** Puts the npm package into a folder of the runner. Packs a copy, because `npm pack` would rebuild `dist` while other tests use it. */
export async function packInto(runner: Runner, folder: string): Promise<void> {
  await buildIfChanged();
  await cp(DIST, join(runner.directory, 'source/dist'), { recursive: true });
  await cp('package.json', join(runner.directory, 'source/package.json'));
  await mkdir(join(runner.directory, folder), { recursive: true });
  await runner.run(
    `npm pack ./source --ignore-scripts --offline --silent --pack-destination ${folder}`,
  );
}
