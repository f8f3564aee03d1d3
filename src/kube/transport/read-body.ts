import type { Readable } from 'node:stream';

const MAX_RESPONSE_BYTES = 64 * 1024 * 1024;

export class ResponseTooLargeError extends Error {
  constructor(maxBytes: number) {
    super(`the response is too large, over ${maxBytes / 1024 / 1024} MiB`);
  }
}

/** Reads a whole response body. Returns an Error if it is truncated or too large. */
export function readBody(
  response: Readable,
  maxBytes = MAX_RESPONSE_BYTES,
): Promise<Buffer | Error> {
  let chunks: Buffer[] = [];
  let size = 0;
  return new Promise((resolve) => {
    const settle = callOnce(resolve);
    response.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      size += chunk.length;
      if (size <= maxBytes) return;
      chunks = [];
      settle(new ResponseTooLargeError(maxBytes));
      response.destroy();
    });
    response.on('error', settle);
    response.on('end', () => {
      settle(Buffer.concat(chunks));
      chunks = [];
    });
    response.on('close', () => {
      if (response.readableEnded) return;
      settle(new Error('the connection was closed during the response'));
    });
  });
}

/**
 * Wraps `resolve`, and drops the reference to `resolve` after the first call. This avoids a memory leak. Node keeps the
 * listeners of a connection's first request and response until the connection closes. Through `resolve`, those
 * listeners would retain the response body, which can be a page of 500 objects.
 */
export function callOnce<T>(resolve: (value: T) => void): (value: T) => void {
  let callback: typeof resolve | undefined = resolve;
  return (value) => {
    callback?.(value);
    callback = undefined;
  };
}
