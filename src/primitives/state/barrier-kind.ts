import { LeaseholdError } from '../../util/errors.ts';
import { count as whole, PARTY_PREFIX } from '../../protocol/state.ts';
import type { StateKind } from './state-lease.ts';

const NONE = '-';
/** The fields of a barrier's state, in the order in which `note()` serializes them. */
const FIELDS = ['parties', 'era', 'generation', 'broken', 'previous', 'abandoned'] as const;

export interface BarrierState {
  readonly parties: number;
  /** Identifies the period between two resets of the barrier. Each reset sets a new unique value. */
  readonly era: string;
  readonly generation: number;
  /** Whether a party gave up or died before all parties had arrived. Only `reset()` clears this. */
  readonly isBroken: boolean;
  /**
   * These two fields describe the barrier just before its last reset. `previous` is the `era` (the id of the period
   * between two resets) at that time. `abandoned` is the number of the round (`generation`) that the reset interrupted.
   */
  readonly previous: string;
  readonly abandoned: number;
  /** The parties that are waiting at the barrier. Maps each party's attempt id to the value of its annotation. */
  readonly arrived: ReadonlyMap<string, string>;
}

export interface GenerationId {
  readonly era: string;
  readonly generation: number;
}

export interface BarrierResult extends GenerationId {
  /**
   * Set if the last party's arrival was not recorded, because some waiting parties are not yet confirmed to be alive.
   * The map contains those parties. The last party must check that they are alive, and then try to arrive again.
   */
  readonly unseen?: ReadonlyMap<string, string>;
}

export type PartyOutcome = 'passed' | 'broken' | 'waiting';

export type BarrierOperation =
  | {
      readonly do: 'arrive';
      readonly id: string;
      readonly text: string;
      /** The attempt ids of the parties that are confirmed to be alive. */
      readonly living: ReadonlySet<string>;
    }
  /** Marks the barrier as broken, if the party `id` is still waiting in the given round (`generation`). */
  | ({ readonly do: 'break'; readonly id: string } & GenerationId)
  /** Resets the barrier. `era` is a new unique id for the period until the next reset. */
  | { readonly do: 'reset'; readonly era: string };

/** Defines how a barrier with this number of parties is stored, and how operations change it. */
export function barrierKind(
  name: string,
  parties: number,
): StateKind<BarrierState, BarrierOperation, BarrierResult> {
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
    needsOwnWrite: true,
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
      // The summary that `note()` writes contains only the number of arrived parties, not their entries. Create a
      // placeholder entry for each party. That is enough to recompute the result of an operation, because the result
      // does not depend on the content of the entries.
      const size = whole(texts[6]) ?? 0;
      const placeholders = Array.from({ length: size }, (_, index) => [`#${index}`, ''] as const);
      return barrierOf(texts, new Map(placeholders));
    },
  };
}

export function outcomeFor(
  state: BarrierState,
  id: string,
  { era, generation }: GenerationId,
): PartyOutcome {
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
    `barrier ${name} is broken: a participant gave up or died while others waited, or the barrier was reset; when all participants have noticed, start again with reset()`,
  );
}

function arrive(
  name: string,
  parties: number,
  state: BarrierState,
  { id, text, living }: BarrierOperation & { do: 'arrive' },
): { state: BarrierState; result: BarrierResult } {
  if (state.parties !== parties) {
    throw new LeaseholdError(
      'STATE_DISAGREES',
      `barrier ${name} has ${state.parties} parties, but this program declares ${parties}: use the same number everywhere, or start again with reset()`,
    );
  }
  if (state.isBroken) throw brokenBarrier(name);
  // A new barrier uses the first party's attempt id as its unique `era`. This lets parties distinguish a recreated
  // barrier from a deleted barrier with the same name.
  const era = state.era === NONE ? id : state.era;
  const { generation } = state;
  const arrived = new Map(state.arrived).set(id, text);
  const result = { era, generation };
  if (arrived.size < parties) return { state: { ...state, era, arrived }, result };
  // Find the parties that are not yet confirmed to be alive. Skip the empty placeholder entries that `recall()`
  // creates.
  const unseen = [...state.arrived].filter(([other, entry]) => entry !== '' && !living.has(other));
  if (unseen.length > 0) return { state, result: { ...result, unseen: new Map(unseen) } };
  return { state: { ...state, era, generation: generation + 1, arrived: new Map() }, result };
}

function broken(state: BarrierState, { id, era, generation }: GenerationId & { id: string }) {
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
