import { expect, it } from 'vitest';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';

it('virtual time fires timers in order, even if many others are cancelled', async () => {
  const time = new VirtualTime();
  const called: number[] = [];
  const expected: number[] = [];
  for (let index = 0; index < 1_000; index += 1) {
    const cancel = time.schedule((index * 7) % 100, () => called.push(index));
    if (index % 10 === 0) expected.push(index);
    else cancel();
  }
  await time.advance(100);
  expected.sort((a, b) => ((a * 7) % 100) - ((b * 7) % 100) || a - b);
  expect(called).toEqual(expected);
});
