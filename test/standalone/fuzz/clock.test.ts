import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';

it('scheduling a negative delay does not trigger a Node warning', async () => {
  const warnings: Error[] = [];
  const note = (warning: Error): void => void warnings.push(warning);
  process.on('warning', note);
  await new Promise<void>((resolve) => systemClock().schedule(-0.0004, resolve));
  // Node emits warnings on a later tick.
  await new Promise((resolve) => setImmediate(resolve));
  process.off('warning', note);
  expect(warnings).toEqual([]);
});

it('the clock includes time spent suspended, and ignores a jump of the wall clock', () => {
  const { uptime } = os;
  const machine = { monotonic: 1_000, wall: 1e12, upFor: 50_000 };
  vi.spyOn(performance, 'now').mockImplementation(() => machine.monotonic);
  vi.spyOn(Date, 'now').mockImplementation(() => machine.wall);
  os.uptime = () => machine.upFor / 1_000;
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    os.uptime = uptime;
    syncBuiltinESMExports();
  });
  const clock = systemClock();
  const begin = clock.now();
  machine.wall += 3_600_000;
  expect(clock.now()).toBe(begin);
  // Linux stops the monotonic clock during a suspend.
  machine.wall += 60_000;
  machine.upFor += 60_000;
  expect(clock.now()).toBe(begin + 60_000);
});
