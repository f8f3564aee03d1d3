import type { Facts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { keyOf, type Row, type Trouble } from '../shared/messages.ts';
import { rowsOf } from './rows.ts';
import type { Known } from './look-around.ts';
import { troublesIn } from './troubles.ts';

/** For how long people see that a trouble has ended. */
const MENDED_MS = 60_000;
/** Locks that were released stay in the list for this long, so that it does not jump. */
const PAST_MS = 60_000;
/** A search finds the latest of them. */
const MOST_FREE = 1_000;

/** What all pages show: each drawing tells what is different from the last one. */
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

  /** Returns rows that are different, and the keys of those that are gone. */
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

  /** Takes longer than {@link draw}. Undefined if the troubles are the same as before. */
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

  /** Who has it may change again. */
  #mend(trouble: Trouble, at: number | null): Trouble {
    const { action: _, command: _command, ...rest } = trouble;
    const row = this.#rows.get(keyOf(trouble));
    const sentence =
      row?.kind === 'lock' && row.who !== '' ? `${row.who} has it.` : 'It works again.';
    const isFree = trouble.kind === 'terraform' || (row?.kind === 'lock' && row.who === '');
    const one = isFree ? 'It is free.' : sentence;
    return {
      ...rest,
      tone: 'good',
      state: 'mended',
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

/** The latest of the locks that nobody uses any more. */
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
