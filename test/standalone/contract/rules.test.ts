import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CELLS, type Cell } from './rules.ts';

const titleOf = ({ rule, entryPoint, kind }: Cell): string => `${rule} (${entryPoint}: ${kind})`;

function textOf(file: string): string {
  return readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8').replaceAll(/\s+/g, ' ');
}

test('each rule is decided at each entry point', () => {
  expect(CELLS.filter(({ decision }) => !decision).map(titleOf)).toEqual([]);
});

test('each test that the table names exists', () => {
  const missing = CELLS.flatMap((cell) => {
    const { decision } = cell;
    if (typeof decision !== 'object' || decision.is !== 'test') return [];
    const { file, title } = decision;
    return /test/i.test(file) && textOf(file).includes(title)
      ? []
      : [`${titleOf(cell)}: "${title}" is not in ${file}`];
  });
  expect(missing).toEqual([]);
});
