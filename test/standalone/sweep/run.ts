/** `npm run sweep` compares the checkout with released versions. See test/README.md. */
import { parseArgs } from 'node:util';
import { COMMITS } from '../../../harness/util/releases.ts';
import { shardOf } from '../../support/shard.ts';
import { Build } from './build.ts';
import { CELLS, isLight, nameOf, type AnyCell } from './cells.ts';
import { RecordedRelease } from './recorded-release.ts';
import { meanOf, verdictOf, type Score } from './verdict.ts';

/** Version 0.4.0 and all later ones. */
const COMPARED = COMMITS.slice(COMMITS.indexOf('ae1e30f1a704'));
/** One seed can be bad luck, so a cell fails only by its mean over this many. */
const SEEDS_TO_CONFIRM = 10;

const flag = { type: 'boolean', default: false } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { shard: { type: 'string', default: '1/1' }, light: flag, record: flag, help: flag },
});
const pattern = new RegExp(positionals[0] ?? '');
const matching = CELLS.filter(
  (cell) => pattern.test(nameOf(cell)) && (!values.light || isLight(cell)),
);
if (values.help || matching.length === 0) {
  console.error(
    `Usage: npm run sweep -- [--light] [--record] [--shard I/N] [PATTERN]\n\nThe cells:\n${CELLS.map(nameOf).join('\n')}`,
  );
  process.exit(2);
}
const cells = shardOf(matching, values.shard);

await using stack = new AsyncDisposableStack();
const checkout = stack.use(new Build());
const releases = COMPARED.map((commit) => stack.use(new RecordedRelease(commit)));

printRow('successes (lost holds)', ['checkout', ...releases.map(({ version }) => version)]);
let failures = 0;
for (const cell of cells) {
  const name = nameOf(cell);
  if (values.record) for (const release of releases) release.forget(cell);
  const first = await compare(cell, 1);
  const { scores, verdict } =
    first.verdict === 'WORSE' ? await compare(cell, SEEDS_TO_CONFIRM) : first;
  printRow(name, [...scores.map(format), verdict]);
  if (verdict === 'WORSE') failures += 1;
}
console.log(`\n${String(failures)} of ${String(cells.length)} cells are worse than a release.`);
if (failures > 0) process.exitCode = 1;

async function compare(cell: AnyCell, seeds: number) {
  const scoreOf = async (build: Pick<Build, 'score'>): Promise<Score> => {
    const runs: Score[] = [];
    for (let seed = 1; seed <= seeds; seed += 1) runs.push(await build.score(cell, seed));
    return meanOf(runs);
  };
  const ours = await scoreOf(checkout);
  const theirs: Score[] = [];
  for (const release of releases) theirs.push(await scoreOf(release));
  return { scores: [ours, ...theirs], verdict: verdictOf(ours, theirs) };
}

function format({ successes, lostHolds }: Score): string {
  return successes.toFixed(0) + (lostHolds > 0 ? ` (${String(lostHolds)})` : '');
}

function printRow(name: string, columns: readonly string[]): void {
  console.log(name.padEnd(50) + columns.map((column) => column.padStart(10)).join(''));
}
