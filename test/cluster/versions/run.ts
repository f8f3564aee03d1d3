import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runMain } from '../../../harness/cluster/errors.ts';
import { writePage } from './page.ts';
import { allPairs, choosePairs, type Pair } from '../../../harness/cluster/version-pairs.ts';
import { findPrograms } from './programs.ts';
import { isCurrent, readResults, writeResults } from './results.ts';
import { isSupported, runSuite, type Suite, SUITES } from './suites.ts';

const usage = `Usage: npm run versions -- [<pair>...] [--suite <s>]... [--jobs <n>] [--again] [--build-only]
       [--binary <f>]... [--no-record]

Runs the tests on other versions of the API server and with other storage, such as 1.30 or 1.36/etcd-3.5,
and updates docs/reference/support.md. Suites that have passed on a pair are left out until something has changed.

  --suite <s>   run only this suite: ${SUITES.join(', ')}
  --jobs <n>    number of pairs tested in parallel (default: 2)
  --binary <f>  use this kube-apiserver for its minor version, instead of building one
  --again       also run the suites that have already passed
  --no-record   print the results, and change no file of the repository
  --build-only  only make sure that the programs exist, and print where
`;

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      suite: { type: 'string', multiple: true, default: [...SUITES] },
      jobs: { type: 'string', default: '2' },
      binary: { type: 'string', multiple: true, default: [] },
      again: { type: 'boolean', default: false },
      'no-record': { type: 'boolean', default: false },
      'build-only': { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(usage);
    return;
  }
  const jobs = Number(values.jobs);
  if (!Number.isInteger(jobs) || jobs < 1) {
    throw new TypeError(`--jobs must be a whole number from 1, not ${values.jobs}`);
  }
  const suites = values.suite.map((name) => {
    const suite = SUITES.find((known) => known === name);
    if (!suite) throw new TypeError(`--suite must be one of ${SUITES.join(', ')}, not ${name}`);
    return suite;
  });
  const pairs = await allPairs();
  const earlier = await readResults();
  const chosen = choosePairs(pairs, positionals);
  const missing = (pair: Pair): Suite[] =>
    suites
      .filter((suite) => isSupported(suite, pair))
      .filter((suite) => values.again || !isCurrent(earlier[pair.name]?.[suite]));

  // Run one build at a time, because a build uses every core. The test suites mostly wait, so they can run in parallel.
  let built: Promise<unknown> = Promise.resolve();
  const build = async (pair: Pair): Promise<string> => {
    const assets = built.then(async () => findPrograms(pair, values.binary));
    built = assets.catch(() => undefined);
    return assets;
  };
  const test = async (pair: Pair, suite: Suite, assets: string): Promise<void> => {
    const log = join(assets, `${suite}.log`);
    process.stdout.write(`${pair.name}: ${suite}, with its log in ${log}\n`);
    const result = await runSuite(suite, pair, assets, log);
    const { passed, failed } = result;
    process.stdout.write(`${pair.name}: ${suite}: ${passed} passed, ${failed.length} failed\n`);
    for (const name of failed) process.stdout.write(`  ${name}\n`);
    if (failed.length > 0) process.exitCode = 1;
    if (values['no-record']) return;
    // Read the results file again, because a parallel run may have added results.
    const others = await readResults();
    const results = { ...others, [pair.name]: { ...others[pair.name], [suite]: result } };
    await writeResults(results);
    await writePage(pairs, results);
  };
  const queue = chosen.values();
  const work = async (): Promise<void> => {
    for (const pair of queue) {
      const due = values['build-only'] ? [] : missing(pair);
      if (due.length === 0 && !values['build-only']) continue;
      const assets = await build(pair);
      process.stdout.write(`${pair.name}: ${assets}\n`);
      for (const suite of due) await test(pair, suite, assets);
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
}

await runMain(main);
