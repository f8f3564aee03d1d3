import { setImmediate } from 'node:timers';
import type { Readable } from 'node:stream';

/** The bytes of an open watch: lines of JSON. */
export interface WatchStream {
  /** Starts reading. Calls `onEnd` once, without an error if the server has ended the watch normally. */
  read(onBytes: (bytes: Buffer) => void, onEnd: (error?: Error) => void): void;
  /** Stops reading. New events stay buffered, in the kernel if possible, so that they do not wake this process. */
  pause(): void;
  resume(): void;
  close(): void;
}

/**
 * @param source - the stream to pause
 * @param close - closes the response
 */
export function watchStream(
  response: Readable,
  source: { pause(): unknown; resume(): unknown },
  close: () => void,
): WatchStream {
  // Without a listener, an error before `read()` is called would crash the process. Ignoring the error is safe, because
  // `read()` detects the closed stream.
  response.on('error', () => undefined);
  return {
    read(onBytes, onEnd) {
      let arrived: Buffer[] = [];
      let isEnded = false;
      const deliver = (): void => {
        if (isEnded || arrived.length === 0) return;
        const bytes = Buffer.concat(arrived);
        arrived = [];
        onBytes(bytes);
      };
      const end = (error?: Error): void => {
        deliver();
        if (isEnded) return;
        isEnded = true;
        onEnd(error);
      };
      // Collect the chunks, and deliver them together in a `setImmediate()` callback. There are two reasons. First, TLS
      // delivers one watch event per chunk, and a batch lets the reader parse only the latest state of a Lease. Second,
      // `onBytes` may call `pause()`. A pause from inside the `data` event would not last, because Node's next read
      // from the socket would resume the stream.
      response.on('data', (bytes: Buffer) => {
        if (arrived.push(bytes) === 1) setImmediate(deliver);
      });
      response.on('end', () => end());
      response.on('error', end);
      response.on('close', () => end(new Error('the connection was closed')));
      if (response.destroyed) end(new Error('the connection was closed'));
    },
    pause() {
      source.pause();
    },
    resume() {
      source.resume();
    },
    close,
  };
}
