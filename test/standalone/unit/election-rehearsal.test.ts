import { expect, it } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';
import type { Clock } from '../../../src/util/clock.ts';
import { rehearse } from '../../../src/primitives/election/rehearsal.ts';

it('a rehearsal comes to its end, and leaves no timer', async () => {
  const clock = systemClock();
  const pending = new Set<() => void>();
  const counted: Clock = {
    ...clock,
    schedule(delay, task) {
      const cancel = clock.schedule(delay, () => {
        pending.delete(end);
        task();
      });
      const end = (): void => {
        pending.delete(end);
        cancel();
      };
      pending.add(end);
      return end;
    },
  };
  await rehearse(counted);
  expect(pending.size).toBe(0);
});
