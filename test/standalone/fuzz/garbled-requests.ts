import * as fc from 'fast-check';
import { parseResponse } from '../../../src/kube/transport/response.ts';
import { asLease } from '../../../src/kube/lease/lease-shape.ts';
import { LineSplitter } from '../../../src/kube/transport/line-splitter.ts';
import type { Outcome } from '../../../src/kube/outcome.ts';
import type { KubeRequest, Requests } from '../../../src/kube/transport/requests.ts';
import type { WatchStream } from '../../../src/kube/informer/watch-stream.ts';
import { mangle, mangling, parsed, type Mangling } from './mangling.ts';

/** How to corrupt a response or a watch event; undefined leaves it unchanged. */
export type Corruption = { readonly mangling: Mangling; readonly status: number } | undefined;

/** A sequence of corruptions, applied cyclically to successive responses. */
export const corruptions: fc.Arbitrary<Corruption[]> = fc.array(
  fc.option(
    fc.record({ mangling, status: fc.constantFrom(0, 0, 0, 200, 201, 204, 301, 304, 500, 502) }),
    { nil: undefined, freq: 2 },
  ),
  { minLength: 1, maxLength: 40 },
);

/**
 * Executes requests and corrupts their responses. If the corrupted response is still a valid Lease, the original
 * response is delivered instead. No client could detect such a corruption.
 */
export class GarbledRequests implements Requests {
  readonly #requests: Requests;
  readonly #corruptions: readonly Corruption[];
  #responses = 0;
  isGarbling = true;
  /** The number of requests sent, including watches. */
  sent = 0;

  constructor(requests: Requests, corruptions: readonly Corruption[]) {
    this.#requests = requests;
    this.#corruptions = corruptions;
  }

  async request<T>(request: KubeRequest): Promise<Outcome<T>> {
    this.sent += 1;
    const outcome = await this.#requests.request<T>(request);
    const choice = this.#choose();
    if (!choice || outcome.kind === 'unknown') return outcome;
    const { status, bytes } = written(outcome);
    const garbled = mangle(bytes, choice.mangling);
    if (outcome.kind === 'done' && choice.status === 0 && isCredible(garbled)) return outcome;
    // Never turn a successful response into a 4xx response. Clients may assume that a request with a 4xx response was
    // not applied.
    const kept = outcome.kind === 'refused' || choice.status === 0;
    return parseResponse<T>(kept ? status : choice.status, {}, garbled);
  }

  async openWatch(...given: Parameters<Requests['openWatch']>): Promise<Outcome<WatchStream>> {
    this.sent += 1;
    const outcome = await this.#requests.openWatch(...given);
    if (outcome.kind !== 'done') return outcome;
    return { ...outcome, body: this.#garbled(outcome.body) };
  }

  close(): void {
    this.#requests.close();
  }

  #choose(): Corruption {
    if (!this.isGarbling) return undefined;
    this.#responses += 1;
    return this.#corruptions[this.#responses % this.#corruptions.length];
  }

  #garbled(stream: WatchStream): WatchStream {
    const splitter = new LineSplitter();
    return {
      read: (onBytes, onEnd) => {
        stream.read((bytes) => {
          for (const line of splitter.push(bytes)) {
            const choice = this.#choose();
            const sent = choice ? this.#line(line, choice.mangling) : line;
            // Deliver the line in two chunks, split at an arbitrary position.
            const cut = sent.length % 97;
            if (cut > 0) onBytes(sent.subarray(0, cut));
            onBytes(Buffer.concat([sent.subarray(cut), Buffer.from('\n')]));
          }
        }, onEnd);
      },
      pause: () => stream.pause(),
      resume: () => stream.resume(),
      close: () => stream.close(),
    };
  }

  #line(line: Buffer, mangling: Mangling): Buffer {
    const garbled = mangle(line, mangling);
    return isCredibleEvent(garbled) ? line : garbled;
  }
}

function written(outcome: Exclude<Outcome<unknown>, { kind: 'unknown' }>): {
  status: number;
  bytes: Buffer;
} {
  if (outcome.kind === 'done') return { status: 200, bytes: json(outcome.body) };
  const { status, reason, message, causes } = outcome;
  const body = { kind: 'Status', status: 'Failure', code: status, reason, message };
  return { status, bytes: json({ ...body, details: { causes } }) };
}

function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

function isCredible(bytes: Buffer): boolean {
  return isLease(parsed(bytes));
}

/** Whether the bytes still look like a valid watch event of an API server. */
function isCredibleEvent(bytes: Buffer): boolean {
  const event = parsed(bytes) as { type?: unknown; object?: unknown } | null | undefined;
  if (event?.type === 'BOOKMARK') return bytes.includes('k8s.io/initial-events-end');
  return isLease(event?.object);
}

function isLease(value: unknown): boolean {
  try {
    asLease(value);
    return true;
  } catch {
    return false;
  }
}
