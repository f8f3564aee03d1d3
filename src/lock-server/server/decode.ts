import type { Mode } from '../../protocol/mode.ts';
import {
  readFromClient,
  type AdminQuery,
  type FromServer,
  type LowerLimit,
  type WireClaim,
} from './messages.ts';

/** Decodes the arrays of `messages.ts`, which documents their fields. No other receiver reads a field by position. */

export interface LockRequest {
  readonly id: number;
  readonly lock: string;
  readonly mode: Mode;
  readonly weight: number;
  readonly of: number;
  readonly data: string | null;
}

/** A holder's fencing token, or a waiter's ticket. */
export interface Ticket {
  readonly epoch: number;
  readonly counter: number;
}

export type Claim = LockRequest & Ticket;

export type Hi = Readonly<{
  kind: 'hi';
  protocol: number;
  session: string;
  uid: string;
  secret: string;
  connection: number;
}>;

export type Hello = Readonly<{
  kind: 'hello';
  partition: number;
  epoch: number;
  holds: readonly Claim[];
  waits: readonly Claim[];
  isLast: boolean;
}>;

/** A client message that concerns one partition. */
export type PartitionMessage = Readonly<
  | Hello
  | ({ kind: 'get' | 'try'; partition: number } & LockRequest)
  | { kind: 'share' | 'free'; partition: number; id: number }
>;

export type ClientMessage = Readonly<
  | Hi
  | PartitionMessage
  | { kind: 'beat'; beat: number }
  | { kind: 'question'; id: number; query: AdminQuery }
  | { kind: 'bye' }
>;

/** A server message that comes from one partition. */
export type PartitionResponse = Readonly<
  | { kind: 'ok'; partition: number; epoch: number; lost: readonly number[] }
  | ({ kind: 'got'; partition: number; id: number } & Ticket)
  | ({
      kind: 'queued';
      partition: number;
      id: number;
      before: number;
      stricter: LowerLimit | undefined;
    } & Ticket)
  | { kind: 'taken' | 'freed'; partition: number; id: number }
  | { kind: 'no'; partition: number; id: number; code: string; reason: string }
  | { kind: 'lost' | 'wanted'; partition: number; id: number; reason: string }
>;

export type ServerMessage = Readonly<
  | PartitionResponse
  | { kind: 'welcome'; ttl: number }
  | { kind: 'refused'; reason: string }
  | { kind: 'owns'; partition: number; epoch: number }
  | { kind: 'gone'; partition: number }
  | { kind: 'beat'; beat: number; partitions: readonly { partition: number; epoch: number }[] }
  | { kind: 'answer'; id: number; response: unknown }
>;

/** @returns undefined if the line is not a valid message */
export function decodeFromClient(line: string): ClientMessage | undefined {
  const wire = readFromClient(line);
  if (!wire) return undefined;
  const kind = wire[0];
  switch (kind) {
    case 'get':
    case 'try':
      return {
        kind,
        partition: wire[1],
        id: wire[2],
        lock: wire[3],
        mode: wire[4],
        weight: wire[5],
        of: wire[6],
        data: wire[7],
      };
    case 'free':
    case 'share':
      return { kind, partition: wire[1], id: wire[2] };
    case 'beat':
      return { kind, beat: wire[1] };
    case 'hi':
      return {
        kind,
        protocol: wire[1],
        session: wire[2],
        uid: wire[3],
        secret: wire[4],
        connection: wire[5],
      };
    case 'hello':
      return {
        kind,
        partition: wire[1],
        epoch: wire[2],
        holds: wire[3].map(decodeClaim),
        waits: wire[4].map(decodeClaim),
        isLast: wire[5],
      };
    case 'question':
      return { kind, id: wire[1], query: wire[2] };
    case 'bye':
      return { kind };
  }
}

/** @returns undefined for an unknown kind of message, which a newer server may send */
export function decodeFromServer(line: string): ServerMessage | undefined {
  const wire = JSON.parse(line) as FromServer;
  const kind = wire[0];
  switch (kind) {
    case 'got':
      return { kind, partition: wire[1], id: wire[2], epoch: wire[3], counter: wire[4] };
    case 'freed':
    case 'taken':
      return { kind, partition: wire[1], id: wire[2] };
    case 'queued':
      return {
        kind,
        partition: wire[1],
        id: wire[2],
        epoch: wire[3],
        counter: wire[4],
        before: wire[5],
        stricter: wire[6],
      };
    case 'no':
      return { kind, partition: wire[1], id: wire[2], code: wire[3], reason: wire[4] };
    case 'lost':
    case 'wanted':
      return { kind, partition: wire[1], id: wire[2], reason: wire[3] };
    case 'ok':
      return { kind, partition: wire[1], epoch: wire[2], lost: wire[3] };
    case 'beat':
      return {
        kind,
        beat: wire[1],
        partitions: wire[2].map(([partition, epoch]) => ({ partition, epoch })),
      };
    case 'welcome':
      return { kind, ttl: wire[1] };
    case 'refused':
      return { kind, reason: wire[1] };
    case 'owns':
      return { kind, partition: wire[1], epoch: wire[2] };
    case 'gone':
      return { kind, partition: wire[1] };
    case 'answer':
      return { kind, id: wire[1], response: wire[2] };
    default:
      return undefined;
  }
}

function decodeClaim([id, lock, mode, weight, of, data, epoch, counter]: WireClaim): Claim {
  return { id, lock, mode, weight, of, data, epoch, counter };
}
