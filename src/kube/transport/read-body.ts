import type { Readable } from 'node:stream';

const MAX_RESPONSE_BYTES = 64 * 1024 * 1024;

/** Reads all bytes of an answer. Returns an Error if it breaks off or is too large. */
export function readBody(answer: Readable): Promise<Buffer | Error> {
  let chunks: Buffer[] = [];
  let size = 0;
  return new Promise((resolve) => {
    const settle = forgetful(resolve);
    answer.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      size += chunk.length;
      if (size > MAX_RESPONSE_BYTES) answer.destroy(new Error('the answer is too large'));
    });
    answer.on('error', settle);
    answer.on('end', () => {
      settle(Buffer.concat(chunks));
      chunks = [];
    });
    answer.on('close', () => {
      if (answer.readableEnded) return;
      settle(new Error('the connection was closed during the answer'));
    });
  });
}

/**
 * Returns `resolve` for listeners of a request or its answer. Node keeps the first ones of each connection in memory as long
 * as the connection, and with them `resolve`, its promise, and the value: up to a page of 500 objects. So `resolve` is
 * forgotten after the first call.
 */
export function forgetful<T>(resolve: (value: T) => void): (value: T) => void {
  let present: typeof resolve | undefined = resolve;
  return (value) => {
    present?.(value);
    present = undefined;
  };
}
