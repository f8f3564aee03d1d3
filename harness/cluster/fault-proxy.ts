import { type AddressInfo, createServer, connect, type Server, type Socket } from 'node:net';
import { monotonic } from '../util/statistics.ts';

/** The network conditions in one direction. */
export interface Conditions {
  /** Delay of each byte, in milliseconds. */
  readonly latency: number;
  readonly bytesPerSecond: number;
  /** Bytes are buffered while this is true, and delivered normally afterwards. */
  readonly blocked: boolean;
}

export const CLEAR: Conditions = {
  latency: 0,
  bytesPerSecond: Number.POSITIVE_INFINITY,
  blocked: false,
};

/**
 * A TCP proxy that injects network faults between one worker and its servers. TLS passes through, so the proxy can drop
 * and delay bytes but never change them.
 *
 * As in a real network, bytes in flight are delivered even after their sender has closed the connection. A request may
 * therefore take effect long after its sender has given up.
 */
export class FaultProxy {
  readonly port: number;
  readonly #server: Server;
  readonly #links = new Set<Link>();
  #targets: readonly number[];
  #refusing = false;
  #up: Conditions = CLEAR;
  #down: Conditions = CLEAR;

  private constructor(server: Server, port: number, targets: readonly number[]) {
    this.#server = server;
    this.port = port;
    this.#targets = targets;
    let connections = 0;
    server.on('connection', (client) => {
      if (this.#refusing) {
        client.resetAndDestroy();
        return;
      }
      const target = this.#targets[connections % this.#targets.length] ?? 0;
      connections += 1;
      const link = new Link(
        client,
        connect({ port: target, host: '127.0.0.1', allowHalfOpen: true }),
      );
      this.#links.add(link);
      link.onClosed = () => this.#links.delete(link);
      link.set(this.#up, this.#down);
    });
  }

  /** @param targets - the ports to which connections are distributed round-robin, like a load balancer */
  static async start(targets: readonly number[]): Promise<FaultProxy> {
    const server = createServer({ allowHalfOpen: true });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return new FaultProxy(server, (server.address() as AddressInfo).port, targets);
  }

  /** Sets the conditions for requests (`up`) and responses (`down`), including on open connections. */
  set(up: Conditions, down: Conditions): void {
    this.#up = up;
    this.#down = down;
    for (const link of this.#links) link.set(up, down);
  }

  /** Resets all connections, and distributes new ones to these ports. */
  route(targets: readonly number[]): void {
    this.#targets = targets;
    this.reset();
  }

  /** Resets all connections. */
  reset(): void {
    for (const link of this.#links) link.reset();
  }

  /** Resets all connections, and refuses new ones until `heal()` is called. */
  cut(): void {
    this.#refusing = true;
    this.reset();
  }

  /** Makes the current connections half-open: they stay open but carry no more data. New connections work. */
  strand(): void {
    for (const link of this.#links) link.strand();
  }

  /** Removes all faults, and resets the half-open connections. */
  heal(): void {
    this.#refusing = false;
    this.set(CLEAR, CLEAR);
    for (const link of this.#links) if (link.stranded) link.reset();
  }

  close(): void {
    this.reset();
    this.#server.close();
  }
}

/** One proxied connection: the client socket and the matching upstream socket. */
class Link {
  readonly #client: Socket;
  readonly #upstream: Socket;
  readonly #up: Direction;
  readonly #down: Direction;
  stranded = false;
  onClosed: () => void = () => undefined;

  constructor(client: Socket, upstream: Socket) {
    this.#client = client;
    this.#upstream = upstream;
    client.setNoDelay(true);
    upstream.setNoDelay(true);
    this.#up = new Direction(client, upstream);
    this.#down = new Direction(upstream, client);
    const closed = (): void => {
      if (client.destroyed && upstream.destroyed) this.onClosed();
    };
    client.on('close', closed);
    upstream.on('close', closed);
  }

  set(up: Conditions, down: Conditions): void {
    if (this.stranded) return;
    this.#up.set(up);
    this.#down.set(down);
  }

  strand(): void {
    this.set({ ...CLEAR, blocked: true }, { ...CLEAR, blocked: true });
    this.stranded = true;
  }

  reset(): void {
    reset(this.#client);
    reset(this.#upstream);
  }
}

/**
 * Resets a socket. If the socket is already shutting down, destroys the socket instead. Node.js would never free such a
 * socket after a reset.
 */
function reset(socket: Socket): void {
  if (socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}

/** Forwards bytes from one socket to the other. */
class Direction {
  readonly #sink: Socket;
  readonly #queue: { readonly bytes: Buffer | undefined; readonly due: number }[] = [];
  #conditions: Conditions = CLEAR;
  #timer: NodeJS.Timeout | undefined;
  /** The time at which all queued bytes will have been sent at the simulated bandwidth. */
  #busyUntil = 0;

  constructor(source: Socket, sink: Socket) {
    this.#sink = sink;
    source.on('data', (bytes: Buffer) => this.#push(bytes));
    source.on('end', () => this.#push(undefined));
    source.on('error', () => this.#push(undefined));
    source.on('close', () => this.#push(undefined));
    // The receiver is gone, so drop the queued bytes.
    sink.on('close', () => {
      clearTimeout(this.#timer);
      this.#queue.length = 0;
    });
  }

  set(conditions: Conditions): void {
    this.#conditions = conditions;
    // Clear the simulated transmission backlog, so that the previous bandwidth limit does not delay new bytes.
    this.#busyUntil = 0;
    this.#flush();
  }

  #push(bytes: Buffer | undefined): void {
    if (this.#sink.destroyed) return;
    const { latency, bytesPerSecond } = this.#conditions;
    const now = monotonic();
    this.#busyUntil =
      Math.max(now, this.#busyUntil) + ((bytes?.length ?? 0) / bytesPerSecond) * 1e3;
    this.#queue.push({ bytes, due: this.#busyUntil + latency });
    this.#flush();
  }

  #flush(): void {
    clearTimeout(this.#timer);
    if (this.#conditions.blocked) return;
    const isClear = this.#conditions === CLEAR;
    for (let head = this.#queue[0]; head; head = this.#queue[0]) {
      const wait = head.due - monotonic();
      if (wait > 0 && !isClear) {
        this.#timer = setTimeout(() => this.#flush(), wait);
        return;
      }
      this.#queue.shift();
      if (this.#sink.destroyed) continue;
      if (head.bytes) this.#sink.write(head.bytes);
      else this.#sink.end();
    }
  }
}
