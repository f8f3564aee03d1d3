import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { BREAKS } from '../../release/breaks.ts';

it('each deliberate break has an upgrade step in the changelog, and each step is listed as a break', () => {
  const changelog = readFileSync(join(import.meta.dirname, '../../../CHANGELOG.md'), 'utf8');
  const [, newest = ''] = changelog.split(/^## /m);
  const steps = newest.split(/^### /m).find((section) => section.startsWith('Upgrade steps'));
  const titles = steps?.match(/(?<=^(?:- )?\*\*).+?(?=\*\*)/gm) ?? [];
  expect(BREAKS.map(({ step }) => step).sort()).toEqual(titles.sort());
});
