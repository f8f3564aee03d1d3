import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Span, Wait } from '../../../src/dashboard/shared/messages.ts';
import { layOutChart } from '../../../src/dashboard/web/chart-layout.ts';

const MINUTE = 60_000;

function hold(who: string, since: number, until: number | null, tone: Span['tone'] = 'good'): Span {
  return { who, since, until, ending: '', tone, waitedSeconds: null };
}

function wait(who: string, since: number, until: number | null = null): Wait {
  return { who, since, until, ending: '' };
}

function lanesOf(spans: readonly Span[], waits: readonly Wait[], now: number): string[] {
  return layOutChart(spans, waits, now).lanes.map(({ who }) => who);
}

describe("the chart of a lock's timeline", () => {
  it('draws the waits and holds of each process in one lane, to scale and with a minimum width', () => {
    const spans = [hold('a', 90_000, null), hold('b', 50_000, 50_001), hold('c', 0, 50_000, 'bad')];
    const waits = [wait('a', 20_000, 90_000), wait('d', 75_000)];
    const { lanes, isPartial } = layOutChart(spans, waits, 100_000);
    expect(isPartial).toBe(false);
    expect(lanes).toMatchObject([
      { who: 'c', bars: [{ kind: 'lost', left: 0, width: 50 }] },
      { who: 'b', bars: [{ kind: 'held', left: 50, width: 0.6 }] },
      {
        who: 'a',
        bars: [
          { kind: 'waited', left: 20, width: 70 },
          { kind: 'held', left: 90, width: 10 },
        ],
      },
      { who: 'd', bars: [{ kind: 'waited', left: 75, width: 25 }] },
    ]);
  });

  it('keeps the order of the lanes while processes take turns', () => {
    const turns = [hold('a', 30, null), hold('b', 20, 30), hold('a', 10, 20), hold('b', 0, 10)];
    expect(lanesOf(turns, [], 40)).toEqual(['a', 'b']);
    expect(lanesOf(turns.slice(0, -1), [], 40)).toEqual(['a', 'b']);
  });

  it('draws the last holders, the holder and the next waiters if thousands wait', () => {
    const spans = Array.from({ length: 20 }, (_, age) =>
      hold(`h${age}`, 100 - age, age === 0 ? null : 101 - age),
    );
    const waits = Array.from({ length: 5_000 }, (_, index) => wait(`w${index}`, 90));
    expect(lanesOf(spans, waits, 200).join(' ')).toBe('h6 h5 h4 h3 h2 h1 h0 w0 w1 w2 w3 w4');
    expect(layOutChart(spans, waits, 200).isPartial).toBe(true);
  });

  it('puts the ticks of the time axis at round local times', () => {
    vi.stubEnv('TZ', 'Asia/Kolkata');
    onTestFinished(() => void vi.unstubAllEnvs());
    const now = new Date(2026, 10, 21, 14, 7).getTime();
    const ticksOver = (minutes: number): string[] =>
      layOutChart([hold('a', now - minutes * MINUTE, null)], [], now).ticks.map(({ at }) =>
        new Date(at).toTimeString().slice(0, 5),
      );
    expect(ticksOver(20)).toEqual(['13:50', '13:55', '14:00', '14:05']);
    expect(ticksOver(200)).toEqual(['11:00', '12:00', '13:00', '14:00']);
    expect(ticksOver(60 * 24 * 300).length).toBeLessThanOrEqual(7);
  });
});
