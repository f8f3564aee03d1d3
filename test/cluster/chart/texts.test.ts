import { CORE_SCHEMA, YAML11_SCHEMA, loadAll } from 'js-yaml';
import { describe, expect, test } from 'vitest';
import { useTools } from './fixture.ts';
import { chart, runHelm } from '../../../harness/helm/helm.ts';
import { valuesBySchema } from './schema.ts';

/**
 * Placeholder names that YAML always parses as strings. The test renders the chart with a placeholder, and then
 * substitutes the name under test to get the expected output. The placeholders occur nowhere else in the output.
 * `digit` is for names that begin with a digit, and `letter` is for all other names.
 */
const PLAIN = { digit: '7zq7', letter: 'zq7z' };

useTools();

/** Renders the chart with `name` as both the release name and the namespace. */
function rendered(name: string, values: unknown): Promise<string> {
  const options = ['-f', '-', '--set', 'guard.enabled=false'];
  return runHelm(['template', name, chart, '-n', name, ...options], {}, JSON.stringify(values));
}

/**
 * Returns chart values in which every boolean is true and every string is set. A string field gets `name` if the schema
 * has a pattern for that field, and `other` otherwise.
 */
function withTexts(name: string, other: string): Promise<unknown> {
  return valuesBySchema(({ type, pattern }) => {
    if (type === 'boolean') return true;
    if (type !== 'text') return undefined;
    // A field without a pattern accepts any string.
    return [pattern.source === '(?:)' ? other : name].find((text) => pattern.test(text));
  });
}

describe.each([
  ['4444412', '12_000'],
  ['no', 'yes'],
  ['on', '~'],
  ['null', 'a: b'],
  ['1e3', '0b11'],
  ['0x10', 'x #'],
  ['0777', '-1.50'],
  ['2024-01-31', '"'],
  ['true', "'"],
])('given the name %s and the value %s, which are ambiguous in YAML,', (name, other) => {
  test('the rendered chart represents both as strings everywhere', async () => {
    const plain = /^\d/.test(name) ? PLAIN.digit : PLAIN.letter;
    const text = await rendered(name, await withTexts(name, other));
    const expected = await rendered(plain, await withTexts(plain, 'anytext'));
    for (const schema of [YAML11_SCHEMA, CORE_SCHEMA]) {
      // In the JSON of LEASEHOLD_LABELS, the value is a quoted string.
      const texts = { [plain]: name, '"anytext"': JSON.stringify(other), anytext: other };
      const given = replaced(loadAll(expected, { schema }), texts);
      expect(loadAll(text, { schema })).toEqual(given);
    }
    expect(expected.split(plain).length).toBeGreaterThan(200);
  });
});

/** Returns a deep copy with these substrings replaced in all strings and keys. */
function replaced(value: unknown, texts: Readonly<Record<string, string>>): unknown {
  const replace = (text: string): string =>
    Object.entries(texts).reduce((now, [from, to]) => now.replaceAll(from, () => to), text);
  if (typeof value === 'string') return replace(value);
  if (Array.isArray(value)) return value.map((item: unknown) => replaced(item, texts));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [replace(key), replaced(item, texts)]),
  );
}
