import { asLease } from './lease-shape.ts';
import { LineSplitter } from '../transport/line-splitter.ts';
import { WatchEvent } from '../informer/watch-event.ts';

/** The state of one Lease, as a watch reports it. */
export interface WatchedState {
  readonly event: WatchEvent | undefined;
  readonly version: bigint;
  /**
   * Whether this is the first state of a connection. It may be accepted even if its version is lower than the known
   * one.
   */
  readonly initial: boolean;
}

/** The server has ended the watch with an error. */
export class WatchError extends Error {
  /** An HTTP status; 0 if there is none. */
  readonly code: number;

  constructor({ code, message }: { readonly code: number; readonly message: string }) {
    super(`the watch ended with ${String(code)}: ${message}`);
    this.code = code;
  }
}

export class WatchReader {
  readonly #splitter = new LineSplitter();
  readonly #name: string;
  #hasRead = false;
  /** Whether events still belong to the initial state. */
  #initial: boolean;
  #present: WatchEvent | undefined;

  constructor(name: string, initialExpected: boolean) {
    this.#name = name;
    this.#initial = initialExpected;
  }

  /** Whether anything but an error was read. */
  get hasRead(): boolean {
    return this.#hasRead;
  }

  get awaitsInitialState(): boolean {
    return this.#initial;
  }

  /** Returns the last state in these bytes, if any. */
  read(bytes: Buffer): WatchedState | undefined {
    let last: WatchedState | undefined;
    for (const line of this.#splitter.push(bytes)) {
      const event = WatchEvent.of(line);
      if (event.type === 'ERROR') throw new WatchError(event.error());
      this.#hasRead = true;
      // Validate a deleted object here, because it is not stored and so never parsed later.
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
