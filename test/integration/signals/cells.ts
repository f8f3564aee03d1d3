/** The ways to start a command under a lock, and to signal its processes. A cell has one value of each dimension. */
const DIMENSIONS = {
  entry: ['exec', 'elect', 'run', 'bash'],
  // `pty` is a script in a terminal, as under `ssh -t`. As `leader`, leasehold replaces that script, as the last command
  // of a step on Buildkite does. `job` is a job of an interactive shell.
  terminal: ['none', 'pty', 'leader', 'piped', 'job'],
  // The `guard` is the watchdog, the renewal process of the bash client, or the application under `run`.
  target: ['shell', 'leasehold', 'guard', 'both', 'group', 'session', 'tree', 'terminal'],
  signals: [
    ...(['TERM', 'INT', 'HUP', 'KILL', 'STOP', 'TSTP'] as const),
    ...(['TERM-KILL', 'CtrlZ-KILL', 'close-KILL', 'close'] as const),
  ],
  shape: ['direct', 'script', 'timeout', 'setsid', 'env', 'env-timeout', 'nested'],
  tool: ['plain', 'stubborn', 'cleaning'],
} as const;

type Dimension = keyof typeof DIMENSIONS;
export type Cell = { readonly [D in Dimension]: (typeof DIMENSIONS)[D][number] };

const NAMES = Object.keys(DIMENSIONS) as Dimension[];

interface Limit {
  /** The first words of the limit in docs/guides/exec.md. */
  readonly title: string;
  readonly applies: (cell: Cell) => boolean;
  /** A cell in which the command outlives the lock. */
  readonly example: string;
}

const stops = ({ signals }: Cell): boolean => /STOP|TSTP/.test(signals);

/** Whether leasehold ends the command. After any other signal, the command may end by itself. */
const isEndedByLeasehold = ({ entry, terminal, target, signals }: Cell): boolean =>
  /exec|elect/.test(entry) &&
  terminal !== 'leader' &&
  /leasehold|guard/.test(target) &&
  /^(KILL|STOP)$/.test(signals);

export const LIMITS: readonly Limit[] = [
  {
    title: 'A daemon outlives a command that ends by itself',
    applies: (cell) => cell.shape === 'setsid' && cell.entry !== 'run' && !isEndedByLeasehold(cell),
    example: 'exec/none/leasehold/TERM/setsid/plain',
  },
  {
    title: 'An orphan has cleared its environment',
    applies: ({ entry, terminal, shape }) =>
      entry === 'run'
        ? shape.startsWith('env')
        : shape === 'env-timeout' && (entry === 'bash' || /pty|leader|job/.test(terminal)),
    example: 'exec/pty/leasehold/HUP/env-timeout/stubborn',
  },
  {
    title: 'Both guarding processes are killed or stopped',
    applies: ({ entry, target, signals }) =>
      entry !== 'run' &&
      (target === 'both'
        ? /KILL|STOP/.test(signals)
        : target === 'guard' && signals === 'CtrlZ-KILL'),
    example: 'exec/none/both/KILL/direct/plain',
  },
  {
    title: 'The renewal process of the bash client is stopped',
    applies: (cell) =>
      cell.entry === 'bash' && /guard|both|session|tree/.test(cell.target) && stops(cell),
    example: 'bash/none/guard/STOP/direct/plain',
  },
  {
    title: 'All processes freeze',
    applies: ({ target, signals }) => target === 'tree' && signals === 'STOP',
    example: 'exec/none/tree/STOP/direct/plain',
  },
  {
    title: 'The application of `run` is stopped',
    applies: (cell) => cell.entry === 'run' && stops(cell) && !/shell|leasehold/.test(cell.target),
    example: 'run/none/guard/STOP/direct/plain',
  },
  {
    title: '`run` dies with its application',
    applies: ({ entry, shape, target, signals }) =>
      entry === 'run' &&
      shape !== 'direct' &&
      (target === 'guard' || target === 'shell'
        ? signals === 'CtrlZ-KILL'
        : signals.includes('KILL')),
    example: 'run/none/both/KILL/script/plain',
  },
];

function isPossible({ entry, terminal, target, signals }: Cell): boolean {
  if (terminal === 'leader' && (entry === 'bash' || target === 'shell')) return false;
  if ((target === 'terminal') !== (signals === 'close')) return false;
  if (signals.startsWith('close')) return terminal !== 'none';
  return signals !== 'CtrlZ-KILL' || terminal === 'job';
}

export function nameOf(cell: Cell): string {
  return NAMES.map((name) => cell[name]).join('/');
}

/** Returns the cells of a pattern such as `exec,elect/job/group/KILL/direct/*`. */
export function cellsOf(pattern: string): Cell[] {
  const parts = pattern.split('/');
  let cells: object[] = [{}];
  for (const [index, name] of NAMES.entries()) {
    const wanted = parts[index]?.split(',') ?? [];
    const values = DIMENSIONS[name].filter((value) => wanted[0] === '*' || wanted.includes(value));
    if (wanted[0] !== '*' && values.length < Math.max(1, wanted.length)) {
      throw new Error(`${pattern}: the ${name} must be * or among ${DIMENSIONS[name].join()}`);
    }
    cells = cells.flatMap((cell) => values.map((value) => ({ ...cell, [name]: value })));
  }
  return (cells as Cell[]).filter(isPossible);
}

export function isPromisedSafe(cell: Cell): boolean {
  return !LIMITS.some(({ applies }) => applies(cell));
}

/** Adds cells until the result has each pair of values that a cell without a limit can have. */
export function withAllPairs(given: readonly Cell[]): Cell[] {
  const pairsOf = (cell: Cell): string[] =>
    NAMES.flatMap((a, index) => NAMES.slice(0, index).map((b) => [a, cell[a], b, cell[b]].join()));
  const cells = [...given];
  const covered = new Set(given.flatMap(pairsOf));
  const candidates = cellsOf('*/*/*/*/*/*')
    .filter(isPromisedSafe)
    .map((cell) => ({ cell, pairs: pairsOf(cell) }));
  // Prefer the cells that add the most pairs.
  for (let wanted = NAMES.length ** 2; wanted > 0; wanted -= 1) {
    for (const { cell, pairs } of candidates) {
      if (pairs.filter((pair) => !covered.has(pair)).length < wanted) continue;
      cells.push(cell);
      for (const pair of pairs) covered.add(pair);
    }
  }
  return cells;
}
