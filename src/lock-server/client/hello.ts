import { HELLO_CHUNK_LENGTH, type WireClaim } from '../server/messages.ts';
import type { ServerConnection } from './server-connection.ts';

/** Sends a `hello` message. A long message is split into chunks. */
export function sendHello(
  connection: ServerConnection,
  partition: number,
  epoch: number,
  holds: readonly WireClaim[],
  waits: readonly WireClaim[],
): void {
  let chunk: { holds: WireClaim[]; waits: WireClaim[] } = { holds: [], waits: [] };
  let size = 0;
  const send = (isLast: boolean): void => {
    connection.send(['hello', partition, epoch, chunk.holds, chunk.waits, isLast]);
    chunk = { holds: [], waits: [] };
    size = 0;
  };
  for (const [kind, claims] of [
    ['holds', holds],
    ['waits', waits],
  ] as const) {
    for (const claim of claims) {
      const { length } = JSON.stringify(claim);
      if (size > 0 && size + length > HELLO_CHUNK_LENGTH) send(false);
      chunk[kind].push(claim);
      size += length;
    }
  }
  send(true);
}
