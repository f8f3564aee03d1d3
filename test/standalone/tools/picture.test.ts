import { describe, expect, it } from 'vitest';
import { draw } from '../../../scripts/picture/draw.ts';
import { captionsOf, historyOf, type Run } from '../../../scripts/picture/run.ts';

const RUN: Run = {
  workers: ['A', 'B', 'C'],
  milliseconds: 12_000,
  events: [
    { at: 0, worker: 'A', type: 'holds' },
    { at: 3_000, worker: 'A', type: 'killed' },
    { at: 3_024, worker: 'B', type: 'holds' },
    { at: 6_000, worker: 'B', type: 'frozen' },
    { at: 7_900, worker: 'C', type: 'holds' },
    { at: 9_400, worker: 'B', type: 'woken' },
    { at: 9_403, worker: 'B', type: 'refused' },
  ],
};

describe('the SVG animation of a demo run', () => {
  it('shows a frozen worker as the holder until another worker acquires the lock', () => {
    expect(historyOf(RUN, 'B')).toEqual({
      end: 9_403,
      isKilled: false,
      holds: [{ from: 3_024, to: 7_900, turn: 2 }],
      freezes: [{ from: 6_000, to: 9_400 }],
      refusals: [9_403],
    });
  });

  it('has a caption for each phase', () => {
    expect(captionsOf(RUN)).toEqual([
      { from: 0, text: 'Worker A has the lock. B and C wait.' },
      { from: 3_000, text: 'A is killed. B has the lock at once.' },
      { from: 6_000, text: 'B freezes. C gets the lock after the TTL.' },
      { from: 9_403, text: 'B wakes up. The database refuses its old token.' },
    ]);
  });

  it('states the takeover delay if the takeover was not immediate', () => {
    const events = RUN.events.map((event) =>
      event.at === 3_024 ? { ...event, at: 5_000 } : event,
    );
    expect(captionsOf({ ...RUN, events })[1]?.text).toBe(
      'A is killed. B has the lock 2.0 s later.',
    );
  });

  it('shows three holders, and never two at a time', () => {
    const bars = [...draw(RUN).matchAll(/class="lock" x="([\d.]+)" y="\d+" width="([\d.]+)"/g)];
    const [a, b, c] = bars.map(([, x, width]) => ({
      from: Number(x),
      to: Number(x) + Number(width),
    }));
    expect(a?.to).toBeLessThanOrEqual(b?.from ?? 0);
    expect(b?.to).toBeLessThanOrEqual(c?.from ?? 0);
  });

  it('ends with only the last caption visible', () => {
    const shown = [...draw(RUN).matchAll(/<text class="caption [^>]*>/g)];
    expect(shown.map(([tag]) => tag.includes('opacity="0"'))).toEqual([true, true, true, false]);
  });

  it('is smaller than 30 kB, and has no scripts or external resources', () => {
    const svg = draw(RUN);
    expect(svg.length).toBeLessThan(30_000);
    expect(svg.match(/https?:[^"]*/g)).toEqual(['http://www.w3.org/2000/svg']);
    expect(svg).not.toMatch(/<script|<image|href|url\(|@import|@font-face/);
  });
});
