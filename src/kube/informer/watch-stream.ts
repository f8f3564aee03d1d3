import { setImmediate } from 'node:timers';
import type { Readable } from 'node:stream';

/** The bytes of an open watch: lines of JSON. */
export interface WatchStream {
  /** Starts reading. Calls `onEnd` once, without an error if the server has ended the watch normally. */
  read(onBytes: (bytes: Buffer) => void, onEnd: (error?: Error) => void): void;
  /** Leaves new events in a buffer, if possible in the kernel, so that this process does not wake up. */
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
  // Without a listener, an early error would end the process. The event `close` reports it, too.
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
      // TLS delivers one event at a time. Batch them with `setImmediate`, because only the last one matters. This also
      // defers the callback until after Node's next read from the socket, which would undo a pause.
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
