import type { IncomingMessage, RequestOptions, Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { builtins } from '../util/builtins.ts';

export const MAX_BODY_BYTES = 16_384;

/**
 * Starts listening, and resolves with the bound port.
 *
 * @param port - 0 for any free port
 * @param host - all addresses of the machine if undefined
 * @throws the error of `listen`
 */
export async function listen(
  server: Server,
  port: number,
  host: string | undefined,
): Promise<number> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, resolve);
  });
  return (server.address() as AddressInfo).port;
}

/** Reads the request body. Returns undefined if it exceeds the size limit. */
export async function bodyOf(request: IncomingMessage): Promise<string | undefined> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length;
    // Keep draining an oversized body: many clients read the response only after sending the whole request.
    if (size <= MAX_BODY_BYTES) chunks.push(chunk);
  }
  return size <= MAX_BODY_BYTES ? Buffer.concat(chunks).toString() : undefined;
}

export const POD_UID_HEADER = 'leasehold-pod-uid';

/**
 * Sends a request without a body to a local port, never through a proxy. Resolves with the response's status and
 * headers.
 *
 * @throws the connection error; an `AbortError` after `timeoutMs`
 */
export function requestLocally(
  options: Pick<RequestOptions, 'host' | 'port' | 'method' | 'path'>,
  timeoutMs: number,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const request = builtins.http.request({ ...options, agent: false, signal }, (response) => {
      response.destroy();
      resolve(response);
    });
    request.on('error', reject).end();
  });
}
