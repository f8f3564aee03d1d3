import type { IncomingMessage } from 'node:http';
import { isError } from '../../util/errors.ts';
import type { Answer } from './answer-reader.ts';
import type { Cancel, HttpRequest } from './request-connections.ts';
import type { Endpoint } from './endpoint.ts';
import { unanswered, type Unknown } from '../outcome.ts';
import { forgetful, readBody } from './read-body.ts';
import type { Lane, Sockets } from './sockets.ts';

/** Properties of sockets that the types of Node lack. Only TLS sockets have the second one. */
interface Connecting {
  readonly connecting: boolean;
  readonly secureConnecting?: boolean;
}

/** Sends ordinary requests through a proxy, with Node's client. */
export class ProxyConnections {
  readonly #endpoint: Endpoint;
  readonly #sockets: Sockets;

  constructor(endpoint: Endpoint, sockets: Sockets) {
    this.#endpoint = endpoint;
    this.#sockets = sockets;
  }

  /** Sends a request, and calls `settle` once. */
  send(lane: Lane, request: HttpRequest, settle: (answer: Answer | Unknown) => void): Cancel {
    const { method, path, body, contentType } = request;
    const headers = { ...request.headers };
    if (body !== undefined) {
      headers['content-type'] = contentType;
      headers['content-length'] = String(Buffer.byteLength(body));
    }
    const call = this.#endpoint.call(method, path, headers, this.#sockets.agent(lane));
    const end = forgetful(settle);
    let sent = false;
    const fail = (why: Error): void => {
      end(unanswered(Object.assign(why, { reused: call.reusedSocket }), sent));
    };
    call.on('socket', (socket) => {
      // As soon as the socket is connected, bytes may leave. TLS has to be ready, too.
      const { connecting, secureConnecting = false } = socket as Connecting;
      if (!connecting && !secureConnecting) sent = true;
      else socket.once(this.#endpoint.secure ? 'secureConnect' : 'connect', () => (sent = true));
    });
    call.on('error', fail);
    // Node reports an unexpected change of protocol (101) without an error.
    call.on('upgrade', (_, socket) => {
      socket.destroy();
      fail(new Error('the answer is a change of protocol'));
    });
    call.on('response', (response) => void read(response).then(end));
    // With a string as the body, Node would encode the headers as UTF-8 a second time.
    call.end(body === undefined ? undefined : Buffer.from(body));
    return (why) => {
      call.destroy(why);
      // Node reports no error for a call that it has already ended itself.
      fail(why);
    };
  }

  dropIdle(lane: Lane): void {
    this.#sockets.dropIdle(lane);
  }

  close(): void {
    this.#sockets.close();
  }
}

async function read(response: IncomingMessage): Promise<Answer | Unknown> {
  const bytes = await readBody(response);
  if (isError(bytes)) return unanswered(bytes);
  return { status: response.statusCode ?? 0, headers: response.headers, bytes };
}
