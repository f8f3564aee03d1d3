import type { Socket } from 'node:net';

/**
 * The latest TLS session ticket of one set of TLS settings. A resumed handshake spares the server its signature. Node's
 * own cache serves only one pool, and forgets the ticket whenever a request is cancelled with a reason.
 */
export class TlsSession {
  #ticket: Buffer | undefined;

  get ticket(): Buffer | undefined {
    return this.#ticket;
  }

  /** Takes the tickets of a new connection. */
  follow(socket: Socket): void {
    // The ticket may be why the peer fails the handshake. The errors of cancelled requests have no code.
    const onHandshakeError = ({ code }: NodeJS.ErrnoException): void => {
      if (code !== undefined) this.#ticket = undefined;
    };
    socket.on('error', onHandshakeError);
    socket.once('secureConnect', () => socket.off('error', onHandshakeError));
    socket.on('session', (ticket: Buffer) => (this.#ticket = ticket));
  }
}
