import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { ROOT } from '../../../harness/util/root.ts';

it('leasehold fence exits with a usage error for invalid arguments', async () => {
  const wrong = [
    'redis --table prices',
    'mysql --table shop.prices',
    'postgres --lock prices',
    'postgres --table shop.',
    String.raw`mysql --table prices --lock a\b`,
    'postgres --table prices --lock {a}{b}',
  ];
  const runs = wrong.map((words) => Program.start(['fence', ...words.split(' ')], {}).finished);
  for (const run of await Promise.all(runs)) expect(run).toMatchObject({ code: 64, output: '' });
});

it('no example or documentation page declares a 64-bit column for fencing tokens', () => {
  const files = globSync('{docs,examples}/**/*.{md,prisma,sql,ts}', { cwd: ROOT });
  expect(files).toContain(join('examples', 'coupons', 'schema.sql'));
  const narrow = /\b(fence|token) +(bigint|int8|int|integer)\b/i;
  expect(files.filter((file) => narrow.test(readFileSync(join(ROOT, file), 'utf8')))).toEqual([]);
});
