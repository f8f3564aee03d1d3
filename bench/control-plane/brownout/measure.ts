import { join } from 'node:path';
import { newestRelease } from '../../support/newest-release.ts';
import { tableOf, type Figure } from '../../support/report.ts';
import { parseCells, USAGE } from './arguments.ts';
import { runCell } from './cell.ts';
import type { Fault } from './faults.ts';
import { figuresOf } from './figures.ts';

/** Measures whether a fleet lets an API server with a CPU limit recover from a fault. */
export async function brownouts(args: string[]): Promise<Figure[]> {
  if (args.includes('--help')) {
    console.log(USAGE);
    process.exit();
  }
  // client-go runs first, because its times set the limits of the leaders.
  const cells = parseCells(args).toSorted(
    (a, b) => Number(b.fleet === 'client-go') - Number(a.fleet === 'client-go'),
  );
  const clientGoMs = new Map<Fault, number | undefined>();
  const figures: Figure[] = [];
  for (const cell of cells) {
    const result = await runCell(cell, await entryPoints(cell.isReleased));
    if (cell.fleet === 'client-go') clientGoMs.set(cell.fault, result.groups[0]?.recoveryMs);
    const found = figuresOf(cell, result, clientGoMs.get(cell.fault));
    // Print the results immediately, because each cell takes minutes.
    console.error(`${tableOf(found)}\n`);
    figures.push(...found);
  }
  return figures;
}

/** The checkout runs from its sources, because concurrent runs would replace each other's build. */
async function entryPoints(isReleased: boolean): Promise<{ library: string; cli: string }> {
  const [root, extension] = isReleased
    ? [join((await newestRelease()).directory, 'dist'), 'js']
    : [join(import.meta.dirname, '../../../src'), 'ts'];
  return { library: join(root, `index.${extension}`), cli: join(root, `cli/main.${extension}`) };
}
