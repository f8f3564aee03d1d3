import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';

it('a moment that has just passed is waited for without a warning of Node', async () => {
  const warnings: Error[] = [];
  const note = (warning: Error): void => void warnings.push(warning);
  process.on('warning', note);
  await new Promise<void>((resolve) => systemClock().schedule(-0.0004, resolve));
  // A warning is told in a later turn.
  await new Promise((resolve) => setImmediate(resolve));
  process.off('warning', note);
  expect(warnings).toEqual([]);
});

it('the time for which the machine was suspended counts, and a step of the wall clock does not', () => {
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
  // Linux stops the monotonic clock meanwhile.
  machine.wall += 60_000;
  machine.upFor += 60_000;
  expect(clock.now()).toBe(begin + 60_000);
});
