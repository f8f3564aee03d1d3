import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import type { Pair } from '../../../harness/cluster/version-pairs.ts';
import type { Results } from './results.ts';
import { SUITES } from './suites.ts';

const path = join(import.meta.dirname, '../../../docs/reference/support.md');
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

/** Lists only suites that have passed, under the version of leasehold that they tested. Pairs with equal results share a row. */
export function renderResults(pairs: readonly Pair[], results: Results): string {
  const rows = new Map<string, string[]>();
  for (const { name, storage } of pairs) {
    const passed = SUITES.flatMap((suite) => {
      const result = results[name]?.[suite];
      return result?.failed.length === 0 && result.passed > 0 ? [{ suite, ...result }] : [];
    });
    for (const { leasehold, apiServer } of passed) {
      const suites = passed
        .filter((other) => other.leasehold === leasehold && other.apiServer === apiServer)
        .map(({ suite }) => suite);
      const row = `${leasehold} | ${storage.kind} ${storage.version} | ${suites.join(', ')}`;
      rows.set(row, [...(rows.get(row) ?? []), apiServer]);
    }
  }
  const lines = [...rows].map(
    ([row, servers]) => `| ${[...new Set(servers)].join(', ')} | ${row} |`,
  );
  return `| kube-apiserver | leasehold | storage | suites that passed |
| --- | --- | --- | --- |
${lines.join('\n')}
${failures(pairs, results)}`;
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
