import { microTime, type Lease } from '../../protocol/lease.ts';
import { newMetadata, type LeaseName } from '../../protocol/lease-name.ts';
import {
  STATE_ANNOTATION,
  newStateText,
  parseState,
  unreadableState,
  writtenState,
  type Applied,
  type StateRecord,
} from '../../protocol/state.ts';
import { LeaseholdError } from '../../util/errors.ts';

/**
 * One kind of state, such as a counter: how it is stored, and what operations do to it. All functions are pure. An
 * operation that changes nothing returns the same object.
 */
export interface StateKind<State, Operation, Result> {
  /** The kind's name, stored in the record as `kind=<name>`. */
  readonly name: string;
  readonly initial: State;
  /** Whether each operation needs its own write, because the summary from `note` is not enough to replay several. */
  readonly needsOwnWrite?: boolean;
  /** Returns undefined if the record cannot be parsed. */
  read(record: StateRecord): State | undefined;
  fields(state: State): Record<string, string>;
  /** Additional annotations: a common key prefix, and the values by key without that prefix. */
  entries?(state: State): { readonly prefix: string; readonly texts: ReadonlyMap<string, string> };
  /** @throws LeaseholdError if the operation is rejected; the state is then unchanged */
  apply(state: State, operation: Operation): { readonly state: State; readonly result: Result };
  /** Serializes everything that the results of operations depend on, as a short text without spaces. */
  note(state: State): string;
  /** The inverse of `note`: returns a state that gives the same results as the original. */
  recall(note: string): State | undefined;
}

export interface ParsedState<State> {
  readonly record: StateRecord;
  readonly state: State;
}

/** @throws LeaseholdError `FOREIGN_LEASE`, `UNREADABLE_RECORD` */
export function parseStateLease<State>(
  kind: Pick<StateKind<State, never, unknown>, 'name' | 'read'>,
  lease: Lease,
): ParsedState<State> {
  const record = parseState(lease);
  const { name } = lease.metadata;
  if (record.kind !== kind.name) {
    throw new LeaseholdError(
      'FOREIGN_LEASE',
      `Lease ${name} is a ${record.kind}, not a ${kind.name}: use another name`,
    );
  }
  const state = kind.read(record);
  if (state === undefined) throw unreadableState(name);
  return { record, state };
}

/**
 * A new Lease with the initial state. Operations are written afterwards, so that a CREATE that takes effect late does
 * not repeat any.
 */
export function newStateLease<State>(
  kind: Pick<StateKind<State, never, unknown>, 'name' | 'fields' | 'initial'>,
  name: LeaseName,
  namespace: string,
  wall: number,
): Lease {
  const state = { [STATE_ANNOTATION]: newStateText(kind.name, kind.fields(kind.initial)) };
  const metadata = newMetadata('state', name, namespace, state);
  return { metadata, spec: { renewTime: microTime(wall) } };
}

/** The Lease for the next write. It has the version that was read, so that the write is a compare-and-swap. */
export function changedStateLease<State>(
  kind: Pick<StateKind<State, never, unknown>, 'fields' | 'entries'>,
  { record }: ParsedState<State>,
  next: State,
  writer: string,
  write: Omit<Applied, 'at'>,
  wall: number,
): Lease {
  const { lease } = record;
  const annotations = writtenState(record, kind.fields(next), kind.entries?.(next), writer, write);
  return {
    ...lease,
    metadata: { ...lease.metadata, annotations },
    spec: { ...lease.spec, renewTime: microTime(wall) },
  };
}
