import { LeaseholdError } from '../../util/errors.ts';
import { count as whole, PARTY_PREFIX } from '../../protocol/state.ts';
import type { StateKind } from './state-lease.ts';

const NONE = '-';
/** The fields in the record, and the order in a note. */
const FIELDS = ['parties', 'era', 'generation', 'broken', 'previous', 'abandoned'] as const;

export interface BarrierState {
  readonly parties: number;
  /** Changes with each reset: an id that is never used again. */
  readonly era: string;
  readonly generation: number;
  /** A party of this generation gave up or died. Only a reset ends this. */
  readonly isBroken: boolean;
  /** The previous era, and the generation that its end has broken. */
  readonly previous: string;
  readonly abandoned: number;
  /** The parties that have arrived in this generation: entry text by attempt id. */
  readonly arrived: ReadonlyMap<string, string>;
}

export interface Joined {
  readonly era: string;
  readonly generation: number;
}

export interface Outcome extends Joined {
  /** Set if the last party arrives and must first check whether these others live. Then nothing was changed. */
  readonly unseen?: ReadonlyMap<string, string>;
}

export type Fate = 'passed' | 'broken' | 'waiting';

export type BarrierOperation =
  | {
      readonly do: 'arrive';
      readonly id: string;
      readonly text: string;
      /** Attempt ids of parties that were seen to live. */
      readonly living: ReadonlySet<string>;
    }
  /** Breaks the generation if it is still the current one. */
  | ({ readonly do: 'break'; readonly id: string } & Joined)
  /** @param era - a new id */
  | { readonly do: 'reset'; readonly era: string };

/** A barrier with the size that the program states. */
export function barrierKind(
  name: string,
  parties: number,
): StateKind<BarrierState, BarrierOperation, Outcome> {
  return {
    name: 'barrier',
    initial: {
      parties,
      era: NONE,
      generation: 1,
      isBroken: false,
      previous: NONE,
      abandoned: 0,
      arrived: new Map(),
    },
    isAlone: true,
    read: ({ lease, fields }) => {
      const arrived = new Map<string, string>();
      for (const [key, text] of Object.entries(lease.metadata.annotations ?? {})) {
        if (key.startsWith(PARTY_PREFIX)) arrived.set(key.slice(PARTY_PREFIX.length), text);
      }
      return barrierOf(
        FIELDS.map((key) => fields.get(key) ?? ''),
        arrived,
      );
    },
    fields: fieldsOf,
    entries: ({ arrived }) => ({ prefix: PARTY_PREFIX, texts: arrived }),
    apply: (state, operation) => {
      switch (operation.do) {
        case 'arrive':
          return arrive(name, parties, state, operation);
        case 'break':
          return { state: broken(state, operation), result: operation };
        case 'reset':
          return { state: reset(state, parties, operation.era), result: state };
      }
    },
    note: (state) => {
      const fields = fieldsOf(state);
      return [...FIELDS.map((key) => fields[key]), state.arrived.size].join(':');
    },
    recall: (note) => {
      const texts = note.split(':');
      // The old entries do not matter to parties that arrive later.
      const size = whole(texts[6]) ?? 0;
      const anybody = Array.from(
        { length: size },
        (_, index) => [`#${String(index)}`, ''] as const,
      );
      return barrierOf(texts, new Map(anybody));
    },
  };
}

export function fateOf(state: BarrierState, id: string, { era, generation }: Joined): Fate {
  if (state.era === era) {
    if (state.generation > generation) return 'passed';
    const isWaiting = state.generation === generation && !state.isBroken && state.arrived.has(id);
    return isWaiting ? 'waiting' : 'broken';
  }
  return state.previous === era && generation < state.abandoned ? 'passed' : 'broken';
}

export function brokenBarrier(name: string): LeaseholdError {
  return new LeaseholdError(
    'BROKEN',
    `barrier ${name} is broken: a party gave up or died while others waited, or it was reset; when all parties know that, start again with reset()`,
  );
}

function arrive(
  name: string,
  parties: number,
  state: BarrierState,
  { id, text, living }: BarrierOperation & { do: 'arrive' },
): { state: BarrierState; result: Outcome } {
  if (state.parties !== parties) {
    throw new LeaseholdError(
      'STATE_DISAGREES',
      `barrier ${name} has ${String(state.parties)} parties, and this program states ${String(parties)}: state the same everywhere, or start again with reset()`,
    );
  }
  if (state.isBroken) throw brokenBarrier(name);
  // The first party names the era, so that after a deletion nobody mistakes the new barrier for the old one.
  const era = state.era === NONE ? id : state.era;
  const { generation } = state;
  const arrived = new Map(state.arrived).set(id, text);
  const result = { era, generation };
  if (arrived.size < parties) return { state: { ...state, era, arrived }, result };
  // A recalled state has no entry texts, so nobody has to be checked.
  const unseen = [...state.arrived].filter(([other, entry]) => entry !== '' && !living.has(other));
  if (unseen.length > 0) return { state, result: { ...result, unseen: new Map(unseen) } };
  return { state: { ...state, era, generation: generation + 1, arrived: new Map() }, result };
}

function broken(state: BarrierState, { id, era, generation }: Joined & { id: string }) {
  const isIn = state.era === era && state.generation === generation && state.arrived.has(id);
  return isIn ? { ...state, isBroken: true, arrived: new Map<string, string>() } : state;
}

function reset(state: BarrierState, parties: number, era: string): BarrierState {
  const isUntouched = !state.isBroken && state.arrived.size === 0 && state.parties === parties;
  if (isUntouched) return state;
  const { generation } = state;
  return {
    parties,
    era,
    generation: generation + 1,
    isBroken: false,
    previous: state.era,
    abandoned: generation,
    arrived: new Map(),
  };
}

function fieldsOf(state: BarrierState): Record<(typeof FIELDS)[number], string> {
  return {
    parties: String(state.parties),
    era: state.era,
    generation: String(state.generation),
    broken: state.isBroken ? '1' : '0',
    previous: state.previous,
    abandoned: String(state.abandoned),
  };
}

function barrierOf(
  [of, era, generationText, broke, previous, abandonedText]: readonly string[],
  arrived: ReadonlyMap<string, string>,
): BarrierState | undefined {
  const parties = whole(of);
  const generation = whole(generationText);
  const abandoned = whole(abandonedText);
  if (parties === undefined || generation === undefined || abandoned === undefined)
    return undefined;
  if (!era || !previous || (broke !== '0' && broke !== '1')) return undefined;
  return { parties, era, generation, isBroken: broke === '1', previous, abandoned, arrived };
}
