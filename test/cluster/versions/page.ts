import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import type { Pair } from './pairs.ts';
import type { Result, Results } from './results.ts';
import { isSupported, SUITES } from './suites.ts';

const path = join(import.meta.dirname, '../../../docs/design/reliability.md');
const BEGIN = '<!-- begin: written by `npm run versions` -->';
const END = '<!-- end: written by `npm run versions` -->';

/** Replaces the results between the markers of the page. */
export async function writePage(pairs: readonly Pair[], results: Results): Promise<void> {
  const page = await readFile(path, 'utf8');
  const [begin, end] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (begin === -1 || end === -1) throw new Error(`${path} has no markers for the results`);
  const parts = [page.slice(0, begin) + BEGIN, renderResults(pairs, results), page.slice(end)];
  const style = await resolveConfig(path);
  await writeFile(path, await format(parts.join('\n\n'), { ...style, parser: 'markdown' }));
}

function renderResults(pairs: readonly Pair[], results: Results): string {
  const rows = pairs.map((pair) => {
    const { name, storage } = pair;
    const found = results[name] ?? {};
    const commits = SUITES.flatMap((suite) => found[suite]?.commit ?? []);
    const cells = [
      `\`${name}\``,
      [...new Set(SUITES.flatMap((suite) => found[suite]?.apiServer ?? []))].join(', '),
      `${storage.kind} ${storage.version}`,
      ...SUITES.map((suite) => (isSupported(suite, pair) ? summary(found[suite]) : 'needs 1.30')),
      [...new Set(commits)].map((commit) => `\`${commit}\``).join(', '),
    ];
    return `| ${cells.join(' | ')} |`;
  });
  return `| pair | kube-apiserver | storage | ${SUITES.join(' | ')} | commit |
|${' --- |'.repeat(SUITES.length + 4)}
${rows.join('\n')}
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
  return lines.length === 0 ? '' : `\n### Failed\n\n${lines.join('\n')}\n`;
}
