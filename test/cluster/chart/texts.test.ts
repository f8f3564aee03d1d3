import { CORE_SCHEMA, YAML11_SCHEMA, loadAll } from 'js-yaml';
import { describe, expect, test } from 'vitest';
import { useTools } from './fixture.ts';
import { chart, runHelm } from '../../../harness/helm/helm.ts';
import { valuesBySchema } from './schema.ts';

/** Nothing else in the chart says this. It begins with a digit, as some names do, and the other one with a letter. */
const PLAIN = { digit: '7zq7', letter: 'zq7z' };

useTools();

/** What the chart renders as a release of this name, in a namespace of the same name. */
function rendered(name: string, values: unknown): Promise<string> {
  const options = ['-f', '-', '--set', 'guard.enabled=false'];
  return runHelm(['template', name, chart, '-n', name, ...options], {}, JSON.stringify(values));
}

/** Everything on, and a text wherever there may be one: the name if it fits there, else the other one if that fits. */
function withTexts(name: string, other: string): Promise<unknown> {
  return valuesBySchema(({ type, pattern }) => {
    if (type === 'boolean') return true;
    if (type !== 'text') return undefined;
    // What has no pattern takes any text.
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
])('the name %s, and the text %s elsewhere', (name, other) => {
  test('are read as they were given, in every place', async () => {
    const plain = /^\d/.test(name) ? PLAIN.digit : PLAIN.letter;
    const text = await rendered(name, await withTexts(name, other));
    const expected = await rendered(plain, await withTexts(plain, 'anytext'));
    for (const schema of [YAML11_SCHEMA, CORE_SCHEMA]) {
      const given = replaced(loadAll(expected, { schema }), { [plain]: name, anytext: other });
      expect(loadAll(text, { schema })).toEqual(given);
    }
    expect(expected.split(plain).length).toBeGreaterThan(200);
  });
});

/** The same with other texts in its strings and keys. */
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
