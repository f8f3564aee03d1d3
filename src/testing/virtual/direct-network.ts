import { soon } from '../../util/soon.ts';
import type { Channel, ChannelListener, Network } from '../../lock-server/server/network.ts';
import type { VirtualHost } from './host.ts';

interface End {
  readonly host: VirtualHost;
  listener: ChannelListener | undefined;
}

/** Connections between simulated processes. Messages arrive in order and take no virtual time. */
export class DirectNetwork {
  readonly #servers = new Map<
    string,
    { readonly host: VirtualHost; accept(channel: Channel): ChannelListener }
  >();
  readonly #pipes = new Set<readonly [End, End]>();
  #listenCount = 0;

  /** Returns the network interface for one simulated process. */
  of(host: VirtualHost): Network {
    return {
      dial: ({ address, key }, listener) => {
        const server = this.#servers.get(`${address} ${key}`);
        const near: End = { host, listener };
        const far: End = { host: server?.host ?? host, listener: undefined };
        const pipe = [near, far] as const;
        const channel = this.#channel(pipe, near, far);
        soon(() => {
          if (!server || server.host.state === 'crashed' || this.#isCut(pipe)) {
            host.run(() => listener.closed('no server responds at that address'));
            return;
          }
          this.#pipes.add(pipe);
          server.host.run(() => {
            far.listener = server.accept(this.#channel(pipe, far, near));
            host.run(() => listener.opened?.());
          });
        });
        return channel;
      },
      listen: (accept) => {
        this.#listenCount += 1;
        const endpoint = {
          address: `server-${this.#listenCount}:1`,
          key: String(this.#listenCount),
        };
        const id = `${endpoint.address} ${endpoint.key}`;
        this.#servers.set(id, { host, accept });
        return Promise.resolve({ ...endpoint, close: () => void this.#servers.delete(id) });
      },
    };
  }

  /** Breaks all connections of a process. */
  breakAll(host: VirtualHost): void {
    for (const pipe of [...this.#pipes]) {
      if (pipe.some((end) => end.host === host)) this.#end(pipe, 'the connection was reset');
    }
  }

  #isCut(pipe: readonly [End, End]): boolean {
    return pipe.some(({ host }) => host.cut);
  }

  #channel(pipe: readonly [End, End], _near: End, far: End): Channel {
    return {
      write: (text) => {
        soon(() => {
          if (!this.#pipes.has(pipe) || this.#isCut(pipe)) return;
          far.host.run(() => far.listener?.received(text));
        });
      },
      backlog: 0,
      // `pause()` and `resume()` do nothing. That is allowed: on a real network, messages in flight also arrive after
      // `pause()`.
      pause: () => undefined,
      resume: () => undefined,
      end: () => soon(() => soon(() => this.#end(pipe, 'the peer closed the connection'))),
      destroy: () => this.#end(pipe, 'the connection was reset'),
    };
  }

  #end(pipe: readonly [End, End], why: string): void {
    if (!this.#pipes.delete(pipe)) return;
    for (const { host, listener } of pipe) soon(() => host.run(() => listener?.closed(why)));
  }
}
