import { describe, expect, it } from 'vitest';
import type { Board } from '../../../../demo/board.ts';
import type { DemoEvent } from '../../../../demo/events.ts';
import { liveFrame } from '../../../../demo/live-frame.ts';
import { lineOf, panelOf, type ManualState } from '../../../../demo/panel.ts';
import type { Paint } from '../../../../src/cli-runtime/output/paint.ts';

const plain: Paint = (_colour, text) => text;
const SCREEN = { columns: 80, rows: 24 };

const PAGE = `http://127.0.0.1:41893/?key=${'k'.repeat(43)}`;

const baseline: Board = {
  elapsed: 18_400,
  total: 60_000,
  ttlSeconds: 3,
  kubeconfig: '/any/leasehold-demo-a1B2c3/kubeconfig',
  page: PAGE,
  workers: [
    { name: 'worker-1', pid: 15_745, state: 'running', turns: 5 },
    { name: 'worker-6', pid: 15_880, state: 'starting', turns: 0 },
    { name: 'worker-3', pid: 15_754, state: 'running', turns: 1 },
    { name: 'worker-4', pid: 15_755, state: 'running', turns: 4 },
    { name: 'worker-5', pid: 15_757, state: 'running', turns: 5 },
  ],
  lock: {
    holder: 'worker-5',
    state: 'running',
    heldMs: 240,
    fence: 12_845_056n,
    queue: ['worker-4', 'worker-1'],
  },
  leader: { leader: 'worker-1', state: 'running', ledMs: 18_020, term: 1 },
  account: { deposits: 20, token: 1n, medianHandoverMs: 8.44, staleRefused: 1, overlaps: 0 },
  orders: {
    turns: 2_840,
    servers: [
      { name: 'lock-server-1', state: 'running' },
      { name: 'lock-server-2', state: 'running' },
    ],
  },
  pods: {
    running: ['backup-9'],
    gated: ['backup-10', 'backup-11', 'backup-12'],
    runs: 9,
    overlaps: 0,
  },
  events: [
    {
      at: 0,
      event: { type: 'server', url: 'https://127.0.0.1:1', kubeconfig: 'kubeconfig', page: PAGE },
    },
    {
      at: 11_000,
      event: { type: 'died', worker: 'worker-2', signal: 'SIGKILL', held: true, led: false },
    },
    {
      at: 12_000,
      event: { type: 'started', worker: 'worker-6', pid: 15_880, replaced: 'worker-2' },
    },
    {
      at: 14_100,
      event: { type: 'recovered', what: 'lock', from: 'worker-2', worker: 'worker-5', ms: 3_102 },
    },
    {
      at: 14_100,
      event: { type: 'holds', worker: 'worker-5', fence: 1n, queue: [], handover: undefined },
    },
    {
      at: 15_800,
      event: {
        type: 'refused',
        worker: 'worker-3',
        what: 'account',
        fence: 7_864_320n,
        highest: 10_420_224n,
      },
    },
    { at: 16_500, event: { type: 'pod-runs', pod: 'backup-9', fence: '1', gated: [] } },
  ],
};

const withFaults: Board = {
  ...baseline,
  workers: baseline.workers.map((worker) =>
    worker.name === 'worker-5' ? { ...worker, state: 'frozen' } : worker,
  ),
  lock: { ...baseline.lock, state: 'frozen', queue: [] },
  leader: { leader: 'worker-2', state: 'dead', ledMs: 1_000, term: 1 },
  orders: {
    turns: 1,
    servers: [
      { name: 'lock-server-1', state: 'dead' },
      { name: 'lock-server-2', state: 'running' },
    ],
  },
};

const nothing: Board = {
  ...baseline,
  elapsed: 0,
  workers: [],
  lock: { holder: undefined, state: 'dead', heldMs: undefined, fence: undefined, queue: [] },
  leader: undefined,
  account: { deposits: 0, token: 0n, medianHandoverMs: undefined, staleRefused: 0, overlaps: 0 },
  orders: { turns: 0, servers: [] },
  pods: { running: [], gated: [], runs: 0, overlaps: 0 },
  events: [],
};

function frame(board: Board): string[] {
  return liveFrame(board, SCREEN, plain);
}

/** Renders the demo's terminal view for `board`, and returns the lines that differ from the view for `baseline`. */
function changedLines(board: Board): string {
  const known = frame(baseline);
  return frame(board)
    .filter((line) => !known.includes(line))
    .join('\n');
}

describe('the live view', () => {
  it('shows the holder, the waiters, the leader, the Pods and recent events on one screen', () => {
    expect(frame(baseline).join('\n')).toMatchInlineSnapshot(`
      "leasehold demo  5 processes share a lock and elect a leader         0:18 of 1:00
      lock      worker-5 holds it for 0.2 s, fence 12845056
      next      worker-4, worker-1
      leader    worker-1 leads for 18.0 s, term 1

      worker-1  pid 15745    5 turns   leads  waiting, number 2
      worker-6  pid 15880    0 turns          starting
      worker-3  pid 15754    1 turn           idle
      worker-4  pid 15755    4 turns          waiting, number 1
      worker-5  pid 15757    5 turns          HOLDS THE LOCK

      account   20 deposits, each by the holder alone: 0 overlaps
                1 late write refused; a handover takes 8.4 ms (median)
      orders    locked 2840 times through lock-server-1, lock-server-2
      Pods      backup-9 runs; gated: backup-10, backup-11, backup-12
                9 turns by a label: 0 overlaps (real operator, simulated kubelet)

      0:12.0  worker-6 starts, pid 15880, for worker-2
      0:14.1  RECOVERED in 3.1 s: the lock of worker-2 goes to worker-5
      0:15.8  REFUSED: the write of worker-3, its fence 7864320 is below 10420224
      Play: http://127.0.0.1:41893/?key=kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk
      ttl 3 s (usually 15 s). Ctrl-C ends. From another terminal in this directory:
      kubectl --kubeconfig /any/leasehold-demo-a1B2c3/kubeconfig get leases -w
      node src/cli/main.ts ls --kubeconfig /any/leasehold-demo-a1B2c3/kubeconfig"
    `);
  });

  it('shows a frozen holder and a dead leader', () => {
    expect(changedLines(withFaults)).toMatchInlineSnapshot(`
      "lock      worker-5 is frozen and holds it until its ttl is over
      next      nobody waits
      leader    worker-2 is dead and leads until its ttl is over
      worker-1  pid 15745    5 turns          idle
      worker-4  pid 15755    4 turns          idle
      worker-5  pid 15757    5 turns          FROZEN while it holds the lock
      orders    locked 1 time through lock-server-1 KILLED, lock-server-2"
    `);
  });

  it('shows placeholders before the first event', () => {
    expect(changedLines(nothing)).toMatchInlineSnapshot(`
      "leasehold demo  5 processes share a lock and elect a leader         0:00 of 1:00
      lock      nobody holds it
      next      nobody waits
      leader    nobody leads
      account   0 deposits, each by the holder alone: 0 overlaps
                0 late writes refused
      orders    no lock server runs
      Pods      none runs
                0 turns by a label: 0 overlaps (real operator, simulated kubelet)
      A worker will be killed soon."
    `);
  });

  it.each([
    { columns: 80, rows: 24 },
    { columns: 40, rows: 10 },
    { columns: 200, rows: 60 },
    { columns: 1, rows: 1 },
  ])('fits into $columns x $rows', ({ columns, rows }) => {
    const lines = liveFrame(withFaults, { columns, rows }, plain);
    expect(lines.length).toBeLessThanOrEqual(rows);
    expect(Math.max(...lines.map(({ length }) => length))).toBeLessThanOrEqual(columns);
  });

  it('wraps a long command so that it can still be pasted into a shell', () => {
    const kubeconfig = `/var/folders/${'x'.repeat(60)}/T/leasehold-demo-a1B2c3/kubeconfig`;
    const lines = liveFrame({ ...baseline, kubeconfig }, SCREEN, plain);
    expect(lines).toHaveLength(24);
    const copied = lines.join('\n').replaceAll('\\\n', '');
    expect(copied).toContain(`kubectl --kubeconfig ${kubeconfig} get leases -w`);
    expect(Math.max(...lines.map(({ length }) => length))).toBeLessThanOrEqual(SCREEN.columns);
  });

  it('adds colours without changing the text or its width', () => {
    const marked = liveFrame(withFaults, SCREEN, (colour, text) => `<${colour}>${text}</>`);
    expect(marked.join('\n')).toContain('<red>worker-5</> is frozen and holds it');
    expect(marked.map((line) => line.replaceAll(/<[a-z/]+>/g, '').trimEnd())).toEqual(
      liveFrame(withFaults, SCREEN, plain),
    );
  });
});

const playing: Board = {
  ...baseline,
  workers: baseline.workers.map((worker) =>
    worker.name === 'worker-3' ? { ...worker, state: 'frozen' } : worker,
  ),
  orders: withFaults.orders,
};

const played: ManualState = {
  chosen: new Map([['worker-1', 'freeze']]),
  frozenWith: new Map([['worker-3', 1_114_112n]]),
  happened: [],
  latest: undefined,
  isManual: true,
  canFreeze: true,
};

function cards(): string[] {
  return panelOf(playing, played).groups.flatMap((group) =>
    group.cards.map(({ name, state, figure, text, buttons }) => {
      const labels = buttons.map(({ label, isDisabled }) => (isDisabled ? `(${label})` : label));
      return [name, state, figure, text, ...labels].filter((one) => one !== '').join(' | ');
    }),
  );
}

function hint(changes: Partial<Board>, more: Partial<ManualState> = {}): string {
  return panelOf({ ...playing, ...changes }, { ...played, ...more }).hint;
}

describe('the page of the demo', () => {
  it('offers no Freeze button if the platform cannot freeze a process', () => {
    const [workers] = panelOf(playing, { ...played, canFreeze: false }).groups;
    const labels = workers?.cards.flatMap(({ buttons }) => buttons.map(({ label }) => label));
    expect(new Set(labels)).toEqual(new Set(['Kill']));
  });

  it("shows each worker's state and buttons", () => {
    expect(cards().join('\n')).toMatchInlineSnapshot(`
      "worker-1 | waiting | frozen at its next write | (Freeze) | (Kill)
      worker-6 | starting | a new process | (Freeze) | (Kill)
      worker-3 | frozen | old token 1,114,112 | Resume | Kill
      worker-4 | waiting | next in the queue | Freeze | Kill
      worker-5 | has the lock | token 12,845,056 | Freeze | Kill
      last accepted token | 1 | 20 deposits
      lock-server-1 | killed | (Kill)
      lock-server-2 | serving | Kill"
    `);
  });

  it("shows a hint at each step of the scenario in which a frozen worker's write is rejected", () => {
    const workers = playing.workers.filter(({ state }) => state !== 'frozen');
    const frozenHolder = { ...playing.lock, holder: 'worker-3', state: 'frozen' } as const;
    const deadHolder = { ...playing.lock, holder: 'worker-9', state: 'dead' } as const;
    const none = new Map<string, never>();
    const refused: DemoEvent = {
      type: 'refused',
      worker: 'worker-2',
      what: 'account',
      fence: 1n,
      highest: 2n,
    };
    const hints = [
      hint({ workers }, { chosen: none, isManual: false }),
      hint({ workers }, { chosen: none }),
      hint({ workers }),
      hint({ lock: frozenHolder }),
      hint({}),
      hint({ workers }, { chosen: none, latest: refused }),
      hint({ lock: deadHolder }),
    ];
    expect(hints.join('\n')).toMatchInlineSnapshot(`
      "The demo kills and freezes workers by itself, until you press a button.
      Freeze a worker, wait until another one has the lock, and resume the frozen one.
      worker-1 freezes at the worst moment: when it has the lock and is about to write.
      worker-3 is frozen, just before it writes. The lock expires after about 3 s, and the next worker gets it.
      worker-3 has lost the lock and does not know it. Resume it: it still writes, with its old token.
      The account has refused the late write of worker-2. It would have undone what others wrote meanwhile.
      worker-9 was killed while it had the lock. The lock expires after about 3 s, and the next worker gets it."
    `);
  });

  it('names both fencing tokens when the write of a former holder was rejected', () => {
    const refused = { type: 'refused', worker: 'worker-2', fence: 1_114_112n } as const;
    const line = lineOf({ ...refused, what: 'account', highest: 1_179_648n });
    expect(line?.text).toMatchInlineSnapshot(
      `"Late write of worker-2 with token 1,114,112 refused: the account has accepted token 1,179,648."`,
    );
  });
});
