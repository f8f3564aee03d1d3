/** What must hold, each by its name. */
export type Invariant =
  /** Nobody relies on a lock, or leads, after somebody else was granted it. */
  | 'overlap'
  /** Work that stops within the safety margin after a loss never overlaps the next holder. */
  | 'margin'
  /** Each grant of one name has a greater fencing token than all before it. */
  | 'fence'
  /** A resource that checks fences accepts no writer after one that was granted later, and no other is refused. */
  | 'stale-write'
  /** A record names one holder. */
  | 'two-holders'
  /** Who is granted was first in the queue of those who stay in it. */
  | 'queue-order'
  /** Nobody removes an entry that a living process stands for. */
  | 'dropped'
  /** Nobody revokes a session on which its process still relies. */
  | 'revoked'
  /** What others have put on a Lease is kept. */
  | 'kept'
  /** An entry names a session whose creation was confirmed to its process. */
  | 'unconfirmed'
  /** An election counts each change of its leader, once. */
  | 'transitions'
  /** Nobody loses a lock of a server while nothing fails. */
  | 'lost'
  /** Whoever waits is served once nothing fails any more. */
  | 'stuck'
  /** Nothing ends for ever as an API server refuses for a while, after its start. */
  | 'gave-up'
  /** Whose lock was taken by hand learns of it. */
  | 'steal-unnoticed'
  /** Nobody waits for a ttl for what ends in order. */
  | 'slow-recovery'
  /** No tick of a schedule is begun twice, nor one after a later one. */
  | 'tick-twice'
  /** While nothing fails no tick is left out. */
  | 'tick-missed'
  | 'tick-unasked'
  | 'tick-given-up'
  /** What is added to a counter, and counted down from a latch, is counted once. */
  | 'counted-once'
  /** Nobody passes a latch or a barrier before what it waits for has come about. */
  | 'passed-early'
  /** Nobody counts as arrived at a barrier who has given up. */
  | 'arrived-late'
  /** Whoever gets nowhere pauses before it asks again. */
  | 'requests'
  /** After its end a process leaves no Lease, no watch and no timer. */
  | 'left-behind';

/** Something that must hold does not. */
export class Violation extends Error {
  override readonly name = 'Violation';
  readonly invariant: Invariant;

  constructor(invariant: Invariant, message: string) {
    super(message);
    this.invariant = invariant;
  }
}
