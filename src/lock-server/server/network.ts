export interface Channel {
  /** Sends the text. It arrives in order, or not at all. */
  write(text: string): void;
  /** The approximate number of written characters that the peer has not read yet. */
  readonly backlog: number;
  pause(): void;
  resume(): void;
  /** Closes the connection after all written text has been sent. */
  end(): void;
  destroy(): void;
}

export interface ChannelListener {
  /** Called when an outgoing connection is ready. */
  opened?(): void;
  /** Called with each received chunk of text, which may end in the middle of a line. */
  received(text: string): void;
  /** Called exactly once, as the last event, whichever side closed the connection. */
  closed(why: string): void;
}

/** The address of a lock server, and the data by which clients verify its identity. */
export interface Endpoint {
  readonly address: string;
  /** SHA-256 of the server's certificate, in base64url. */
  readonly key: string;
  /** The name of the lock server's session Lease. Set only on the client side. */
  readonly session?: string;
}

export interface Listening extends Endpoint {
  close(): void;
}

/** The transport between clients and servers. Tests replace it with an in-memory one. */
export interface Network {
  dial(endpoint: Endpoint, listener: ChannelListener): Channel;
  /** @param accept - called for each new connection */
  listen(accept: (channel: Channel) => ChannelListener): Promise<Listening>;
}
