import { asLease } from './lease-shape.ts';
import { LineSplitter } from '../transport/line-splitter.ts';
import { WatchEvent } from '../informer/watch-event.ts';

/** The state of one Lease, as a watch reports it. */
export interface WatchedState {
  readonly event: WatchEvent | undefined;
  readonly version: bigint;
  /**
   * Whether this is the initial state of a connection. An initial state may replace the cached Lease even if the cache
   * has a higher resourceVersion. That is needed after an etcd restore.
   */
  readonly initial: boolean;
}

/** The server has ended the watch with an error. */
export class WatchError extends Error {
  /** An HTTP status; 0 if there is none. */
  readonly code: number;

  constructor({ code, message }: { readonly code: number; readonly message: string }) {
    super(`the watch ended with ${code}: ${message}`);
    this.code = code;
  }
}

export class WatchReader {
  readonly #splitter = new LineSplitter();
  readonly #name: string;
  #hasRead = false;
  /** True until the bookmark that ends the initial events has arrived. */
  #initial: boolean;
  #present: WatchEvent | undefined;

  constructor(name: string, initialExpected: boolean) {
    this.#name = name;
    this.#initial = initialExpected;
  }

  /** Whether the watch has delivered any event other than `ERROR`. */
  get hasRead(): boolean {
    return this.#hasRead;
  }

  get awaitsInitialState(): boolean {
    return this.#initial;
  }

  /** Parses a chunk of the watch stream. Returns the latest state of the Lease in it, if there is one. */
  read(bytes: Buffer): WatchedState | undefined {
    let last: WatchedState | undefined;
    for (const line of this.#splitter.push(bytes)) {
      const event = WatchEvent.of(line);
      if (event.type === 'ERROR') throw new WatchError(event.error());
      this.#hasRead = true;
      // Validate the object of a `DELETED` event now, because the object is discarded and cannot be validated later.
      // The objects of other events are validated when they are first used.
      if (event.type === 'DELETED') asLease(event.object(), this.#name);
      const state = this.#initial ? this.#readInitial(event) : readChange(event);
      if (state) last = { ...state, initial: state.initial || (last?.initial ?? false) };
    }
    return last;
  }

  #readInitial(event: WatchEvent): WatchedState | undefined {
    if (event.endsInitialState()) {
      this.#initial = false;
      const present = this.#present;
      return { event: present, version: present?.version() ?? event.version(), initial: true };
    }
    if (event.type !== 'BOOKMARK') this.#present = event.type === 'DELETED' ? undefined : event;
    return undefined;
  }
}

function readChange(event: WatchEvent): WatchedState | undefined {
  if (event.type === 'BOOKMARK') return undefined;
  const present = event.type === 'DELETED' ? undefined : event;
  return { event: present, version: event.version(), initial: false };
}
