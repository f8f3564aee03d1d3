import type { WatchStream } from '../../kube/informer/watch-stream.ts';

/** The response body of a watch. */
export class VirtualStream implements WatchStream {
  #buffered: Buffer[] = [];
  #paused = false;
  #end: { error: Error | undefined } | undefined;
  #onBytes: ((bytes: Buffer) => void) | undefined;
  #onEnd: ((error?: Error) => void) | undefined;
  readonly #onDestroy: () => void;

  constructor(onDestroy: () => void) {
    this.#onDestroy = onDestroy;
  }

  read(onBytes: (bytes: Buffer) => void, onEnd: (error?: Error) => void): void {
    this.#onBytes = onBytes;
    this.#onEnd = onEnd;
    this.#flush();
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#flush();
  }

  close(): void {
    this.destroy(new Error('aborted'));
  }

  push(text: string): void {
    if (this.#end) return;
    this.#buffered.push(Buffer.from(text));
    this.#flush();
  }

  /** Called when the server ends the watch gracefully. */
  finish(): void {
    this.#terminate(undefined);
  }

  destroy(error: Error): void {
    this.#buffered = [];
    this.#paused = false;
    this.#terminate(error);
  }

  /** Delivers the buffered data, unless the stream is paused. */
  #flush(): void {
    if (this.#paused || !this.#onBytes) return;
    const bytes = Buffer.concat(this.#buffered.splice(0));
    if (bytes.length > 0) this.#onBytes(bytes);
    if (this.#end) this.#onEnd?.(this.#end.error);
  }

  #terminate(error: Error | undefined): void {
    if (this.#end) return;
    this.#end = { error };
    this.#onDestroy();
    this.#flush();
  }
}
