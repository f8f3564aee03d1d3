import type { Facts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { keyOf, type Row, type Trouble } from '../shared/messages.ts';
import { rowsOf } from './rows.ts';
import type { Known } from './look-around.ts';
import { troublesIn } from './troubles.ts';

/** How long a resolved problem stays visible. */
const MENDED_MS = 60_000;
/** Released locks stay in the list for this long, so that its rows do not jump. */
const PAST_MS = 60_000;
/** How many recently released locks are kept for the search. */
const MOST_FREE = 1_000;

/** The rows and problems that all pages show. Each update returns the difference from the previous one. */
export class Picture {
  readonly #rows = new Map<string, Row>();
  readonly #known = new WeakMap<Facts, Row>();
  #troubles: readonly Trouble[] = [];

  get rows(): Row[] {
    return [...this.#rows.values()];
  }

  get troubles(): readonly Trouble[] {
    return this.#troubles;
  }

  /** Updates the rows. Returns the changed rows and the keys of the removed ones. */
  draw(
    snapshot: Snapshot,
    pods?: Known['pods'],
  ): { readonly rows: Row[]; readonly gone: string[] } {
    const rows: Row[] = [];
    const left = new Map(this.#rows);
    const put = (row: Row): void => {
      const key = keyOf(row);
      const before = left.get(key);
      left.delete(key);
      if (before && isSame(before, row)) return;
      this.#rows.set(key, row);
      rows.push(row);
    };
    for (const row of rowsOf(snapshot, pods, this.#known)) put(row);
    for (const row of freeLocks(left.values(), snapshot.at)) put(row);
    const gone = [...left.keys()];
    for (const key of gone) this.#rows.delete(key);
    return { rows, gone };
  }

  /** Updates the problems, which is slower than updating the rows. Returns undefined if they have not changed. */
  check(snapshot: Snapshot, known: Known): readonly Trouble[] | undefined {
    const { at } = snapshot;
    const found = troublesIn(snapshot, known);
    const ids = new Set(found.map(({ id }) => id));
    const mended = this.#troubles
      .filter(({ id }) => !ids.has(id))
      .map((trouble) => this.#mend(trouble, trouble.tone === 'good' ? trouble.since : at))
      .filter(({ since }) => at - (since ?? 0) <= MENDED_MS)
      .sort((a, b) => (a.since ?? 0) - (b.since ?? 0));
    const troubles = [...found, ...mended];
    if (JSON.stringify(troubles) === JSON.stringify(this.#troubles)) return undefined;
    this.#troubles = troubles;
    return troubles;
  }

  /** Marks a problem as resolved. Called on every update, because the lock's holder may change again. */
  #mend(trouble: Trouble, at: number | null): Trouble {
    const { action: _, command: _command, ...rest } = trouble;
    const row = this.#rows.get(keyOf(trouble));
    const sentence =
      row?.kind === 'lock' && row.who !== '' ? `${row.who} holds it.` : 'It works again.';
    const isFree = trouble.kind === 'terraform' || (row?.kind === 'lock' && row.who === '');
    const one = isFree ? 'It is free.' : sentence;
    return {
      ...rest,
      tone: 'good',
      state: 'resolved',
      since: at,
      sentence: trouble.locks ? 'The deadlock is over.' : one,
      affected: '',
      remedy: '',
    };
  }
}

function isSame(a: Row, b: Row): boolean {
  return a === b || (Object.keys(b) as (keyof Row)[]).every((field) => a[field] === b[field]);
}

/** Returns rows for the most recently released locks. */
function freeLocks(rows: Iterable<Row>, at: number): Row[] {
  const nobody = { who: '', waiting: 0, waitsSince: undefined };
  const free = { state: 'released', tone: 'quiet', since: at, ...nobody } as const;
  return [...rows]
    .filter(({ kind }) => kind === 'lock')
    .map((row): Row => {
      if (row.state !== free.state) return { ...row, ...free };
      return at - (row.since ?? at) < PAST_MS ? row : { ...row, isPast: true };
    })
    .sort((a, b) => (a.since ?? 0) - (b.since ?? 0))
    .slice(-MOST_FREE);
}
