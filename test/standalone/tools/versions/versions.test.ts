import { expect, it } from 'vitest';
import { outcomeOf } from '../../../cluster/versions/suites.ts';

const test = (fullName: string, status: string): { fullName: string; status: string } => ({
  fullName,
  status,
});

it('outcomeOf lists failed tests, and also test files that failed outside of any test', () => {
  const root = process.cwd();
  const found = outcomeOf({
    testResults: [
      {
        name: `${root}/test/a.test.ts`,
        status: 'failed',
        assertionResults: [test('good', 'passed'), test('bad', 'failed'), test('c', 'passed')],
      },
      { name: `${root}/test/b.test.ts`, status: 'failed', assertionResults: [] },
    ],
  });
  expect(found).toEqual({
    passed: 2,
    failed: ['bad', 'test/b.test.ts'],
  });
});
