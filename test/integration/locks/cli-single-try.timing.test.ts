import { expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();

test('exec --timeout 0s runs the command if the lock is free', async () => {
  const result = await fixture().run('exec', 'free', '--timeout', '0s', '--', 'echo', 'ran');
  expect(result).toMatchObject({ code: 0, output: 'ran\n' });
});
