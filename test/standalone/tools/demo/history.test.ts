import { describe, expect, it } from 'vitest';
import { History, type ObservedOperation } from '../../../../demo/history.ts';
import { hasNoOverlaps, noHandoverHint, summaryLines } from '../../../../demo/summary.ts';

function seen(
  at: number,
  worker: string,
  kind: ObservedOperation['kind'],
  fence: bigint,
): ObservedOperation {
  return {
    at,
    worker,
    kind,
    fence,
    resource: 'account',
    valid: true,
    accepted: true,
    contended: true,
  };
}

describe('the history of the demo', () => {
  it("measures a handover from one holder's last write to the next holder's first operation", () => {
    const history = new History();
    history.record(seen(0, 'a', 'open', 1n));
    history.record(seen(100, 'a', 'write', 1n));
    expect(history.record(seen(104, 'b', 'open', 2n))).toMatchObject({
      began: { worker: 'b', fence: 2n },
      handover: { from: 'a', ms: 4 },
    });
    expect(history.stats()).toMatchObject({ handoversMs: [4], overlaps: 0 });
  });

  it('counts no handover if no worker was waiting, or if the previous holder did not finish its work', () => {
    const history = new History();
    history.record({ ...seen(0, 'a', 'write', 1n), contended: false });
    history.record(seen(50, 'b', 'open', 2n));
    history.record(seen(60, 'c', 'open', 3n));
    expect(history.stats().handoversMs).toEqual([]);
  });

  it('measures the recovery time from a crash to the next holder', () => {
    const history = new History();
    history.record(seen(0, 'a', 'open', 1n));
    history.interrupt({ how: 'killed', worker: 'a', resource: 'account', at: 50 });
    expect(history.awaitsTakeover('a')).toBe(true);
    const { recovered } = history.record(seen(3_050, 'b', 'open', 2n));
    expect(recovered).toMatchObject([{ worker: 'a', recoveredMs: 3_000 }]);
    expect(history.awaitsTakeover('a')).toBe(false);
    expect(history.stats().handoversMs).toEqual([]);
  });

  it('counts a late write as stale, and also as an overlap if the sender still considered its lock valid', () => {
    const history = new History();
    history.record(seen(0, 'a', 'read', 1n));
    history.record(seen(10, 'b', 'open', 2n));
    history.record({ ...seen(20, 'a', 'write', 1n), valid: false, accepted: false });
    expect(history.stats()).toMatchObject({ staleRefused: 1, overlaps: 0 });
    history.record({ ...seen(30, 'a', 'write', 1n), accepted: false });
    expect(history.stats()).toMatchObject({ staleRefused: 2, overlaps: 1 });
  });

  it('counts two holders with the same token as an overlap', () => {
    const history = new History();
    history.record(seen(0, 'a', 'open', 1n));
    history.record(seen(1, 'b', 'open', 1n));
    expect(history.stats().overlaps).toBe(1);
  });

  it('summarizes handovers, crashes, freezes and overlaps', () => {
    const history = new History();
    history.record(seen(0, 'a', 'write', 1n));
    history.record(seen(4, 'b', 'open', 2n));
    history.interrupt({ how: 'killed', worker: 'b', resource: 'account', at: 50 });
    history.record(seen(3_250, 'a', 'open', 3n));
    history.interrupt({ how: 'frozen', worker: 'a', resource: 'account', at: 3_300 });
    expect(summaryLines(history.stats()).join('\n')).toMatchInlineSnapshot(`
      "  1 handover  median 4.0 ms, from one holder's last write to the next one's start
        1 crash     lock taken over after 3.2 s
        1 freeze    1 of them not yet recovered at the end
        0 refused   late writes of former holders, by their fencing tokens
        0 overlaps  of holders, in 3 operations that the protected resources saw
        0 overlaps  of Pods, in 0 runs that the simulated kubelet started"
    `);
  });

  it('explains a run only if it had no handover', () => {
    const history = new History();
    history.record(seen(0, 'a', 'write', 1n));
    expect(noHandoverHint(history.stats()).join('\n')).toMatch(/busy.*--seconds/s);
    history.record(seen(4, 'b', 'open', 2n));
    expect(noHandoverHint(history.stats())).toEqual([]);
  });

  it('fails the run if a Pod starts while another one is running', () => {
    const history = new History();
    history.podStarted('backup-1');
    history.podEnded('backup-1');
    history.podStarted('backup-2');
    expect(hasNoOverlaps(history.stats())).toBe(true);
    history.podStarted('backup-3');
    expect(hasNoOverlaps(history.stats())).toBe(false);
    expect(summaryLines(history.stats()).at(-1)).toMatch(/^ {2}1 overlap +of Pods, in 3 runs/);
  });
});
