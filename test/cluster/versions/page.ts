import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import type { Pair } from './pairs.ts';
import type { Result, Results } from './results.ts';
import { SUITES } from './suites.ts';

const path = join(import.meta.dirname, '../../../docs/versions.md');

export async function writePage(pairs: readonly Pair[], results: Results): Promise<void> {
  const style = await resolveConfig(path);
  await writeFile(path, await format(renderPage(pairs, results), { ...style, parser: 'markdown' }));
}

function renderPage(pairs: readonly Pair[], results: Results): string {
  const rows = pairs.map(({ name, kubernetes, storage }) => {
    const found = results[name] ?? {};
    const commits = SUITES.flatMap((suite) => found[suite]?.commit ?? []);
    const cells = [
      `\`${name}\``,
      kubernetes,
      `${storage.kind} ${storage.version}`,
      ...SUITES.map((suite) => summary(found[suite])),
      [...new Set(commits)].map((commit) => `\`${commit}\``).join(', '),
    ];
    return `| ${cells.join(' | ')} |`;
  });
  return `# Versions of Kubernetes

The tests that need an API server run on each of these pairs of API server and storage.

| pair | kube-apiserver | storage | ${SUITES.join(' | ')} | commit |
|${' --- |'.repeat(SUITES.length + 4)}
${rows.join('\n')}

The command that runs them and writes this page:

\`\`\`console
$ npm run versions                       # all pairs
$ npm run versions -- 1.30 1.34/etcd-3.5 # some
\`\`\`

The first run takes about 5 minutes on 2 cores to build each API server.

Some of these servers answer differently: \`test/cluster/conformance\` says how.
${failures(pairs, results)}`;
}

function summary(result: Result | undefined): string {
  if (!result) return 'not run yet';
  const { passed, failed } = result;
  const failures = failed.length > 0 ? `, ${String(failed.length)} failed` : '';
  return `${String(passed)} passed${failures}`;
}

function failures(pairs: readonly Pair[], results: Results): string {
  const pairsOf = new Map<string, string[]>();
  for (const { name } of pairs) {
    for (const test of new Set(SUITES.flatMap((suite) => results[name]?.[suite]?.failed ?? []))) {
      pairsOf.set(test, [...(pairsOf.get(test) ?? []), `\`${name}\``]);
    }
  }
  const lines = [...pairsOf].map(([test, names]) => `- ${test}: ${names.join(', ')}`);
  return lines.length === 0 ? '' : `\n## Failed\n\n${lines.join('\n')}\n`;
}
