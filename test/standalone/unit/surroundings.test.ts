import { expect, it } from 'vitest';
import { hasRestarted } from '../../../src/inspect/surroundings.ts';

const BEGAN = Date.parse('2026-01-01T00:00:00Z');

function pod(startedAt: Record<string, number>) {
  return { node: 'n', startedAt: new Map(Object.entries(startedAt)) };
}

it("hasRestarted is true if the session's container started later than the session", () => {
  const [before, soon, later] = [BEGAN - 5_000, BEGAN + 2_000, BEGAN + 3_000];
  const session = (container?: string) => ({ startedAt: BEGAN, container });
  expect(hasRestarted(session('app'), pod({ app: later, proxy: before }))).toBe(true);
  expect(hasRestarted(session('app'), pod({ app: before, proxy: later }))).toBe(false);
  // The container started only 2 s after the session. This does not count as a restart, because the node's clock may be
  // ahead.
  expect(hasRestarted(session('app'), pod({ app: soon }))).toBe(false);
  expect(hasRestarted(session('app'), pod({ app: NaN }))).toBe(false);
  expect(hasRestarted(session('app'), pod({}))).toBe(false);
});

it('hasRestarted requires all containers to have restarted if the session does not name its container', () => {
  const session = { startedAt: BEGAN, container: undefined };
  const [before, later] = [BEGAN - 5_000, BEGAN + 70_000];
  expect(hasRestarted(session, pod({ app: later, proxy: later }))).toBe(true);
  expect(hasRestarted(session, pod({ app: later, proxy: before }))).toBe(false);
  expect(hasRestarted(session, pod({}))).toBe(false);
});
