import type { Duplex } from 'node:stream';
import { pause, type Clock } from '../util/clock.ts';
import { textOf } from '../util/errors.ts';
import type { Cluster } from '../kube/cluster.ts';
import { errorOf } from '../kube/status-error.ts';
import { parseAddress } from '../lock-server/server/address.ts';
import type { Channel, ChannelListener, Endpoint, Network } from '../lock-server/server/network.ts';
import { dial, tlsNetwork } from '../lock-server/server/tls-network.ts';
import { podOf } from './pod-of.ts';

/**
 * How long to wait for a direct connection before a port-forward is started in parallel. A reachable Pod accepts the
 * connection within this time.
 */
const HEAD_START_MS = 300;
const PERMISSION = 'apiGroups [""], resources ["pods/portforward"], verbs ["get", "create"]';

/** Opens a port-forward to a lock server. Resolves with undefined if that server does not run in a Pod. */
type Forward = (signal: AbortSignal) => Promise<Duplex | undefined>;

/**
 * Connects to lock servers directly, and falls back to port forwarding through the API server. The fallback is disabled
 * inside a Pod. There it would hide a network problem that also affects applications.
 */
export function forwardingNetwork(cluster: Cluster): Network {
  const direct = tlsNetwork();
  if (process.env.KUBERNETES_SERVICE_HOST !== undefined) return direct;
  /**
   * Caches the Pod name of each server. The key is the hash of the server's certificate. The session is not a stable
   * key, because a server may start a new session.
   */
  const pods = new Map<string, string>();
  /**
   * The first `FORBIDDEN` error of a port-forward. The same error is thrown for all other Pods, to avoid many messages
   * that differ only in the Pod name.
   */
  let forbiddenError: Error | undefined;
  const forwardTo =
    ({ address, key, session }: Endpoint): Forward =>
    async (signal) => {
      const pod = pods.get(key) ?? (await podOf(cluster, session === undefined ? [] : [session]));
      if (pod === undefined) return undefined;
      pods.set(key, pod);
      const { forwardPort } = await import('../kube/port-forward.ts');
      const { namespace } = cluster;
      const port = parseAddress(address)?.port ?? 0;
      const outcome = await forwardPort(cluster, { namespace, pod, port }, signal);
      if (outcome.kind === 'done') return outcome.body;
      const error = errorOf(outcome, `forward port ${port} of Pod ${pod}`, PERMISSION);
      if (error.code === 'FORBIDDEN') throw (forbiddenError ??= error);
      throw error;
    };
  return {
    dial: (endpoint, listener) =>
      new FallbackChannel(endpoint, listener, forwardTo(endpoint), cluster.clock),
    listen: (accept) => direct.listen(accept),
  };
}

/**
 * A connection to a lock server. The channel first dials the server directly. If the direct dial fails or is slow, the
 * channel also tries a port-forward through the API server. The connection that opens first is used.
 */
class FallbackChannel implements Channel {
  readonly #endpoint: Endpoint;
  readonly #listener: ChannelListener;
  readonly #direct: Channel;
  readonly #directFailed = new AbortController();
  /** Aborts the forwarded connection. */
  readonly #forwarding = new AbortController();
  /**
   * The errors of the direct and the forwarded connection. `forwarded` is empty if port forwarding is not available.
   */
  readonly #errors: { direct?: string; forwarded?: string } = {};
  #open: Channel | undefined;

  constructor(endpoint: Endpoint, listener: ChannelListener, forward: Forward, clock: Clock) {
    this.#endpoint = endpoint;
    this.#listener = listener;
    this.#direct = this.#dial('direct');
    void this.#dialForwarded(forward, clock);
  }

  get backlog(): number {
    return this.#open?.backlog ?? 0;
  }

  write(text: string): void {
    this.#open?.write(text);
  }

  pause(): void {
    this.#open?.pause();
  }

  resume(): void {
    this.#open?.resume();
  }

  end(): void {
    if (this.#open) this.#open.end();
    else this.destroy();
  }

  destroy(): void {
    this.#direct.destroy();
    this.#forwarding.abort();
  }

  async #dialForwarded(forward: Forward, clock: Clock): Promise<void> {
    const { signal } = this.#forwarding;
    await pause(clock, HEAD_START_MS, AbortSignal.any([signal, this.#directFailed.signal]));
    try {
      const stream = signal.aborted ? undefined : await forward(signal);
      if (stream) this.#dial('forwarded', stream);
      else this.#failed('forwarded', '');
    } catch (error) {
      this.#failed('forwarded', textOf(error));
    }
  }

  #dial(route: 'direct' | 'forwarded', through?: Duplex): Channel {
    const listener: ChannelListener = {
      opened: () => {
        this.#open = channel;
        if (route === 'direct') this.#forwarding.abort();
        else this.#direct.destroy();
        this.#listener.opened?.();
      },
      received: (text) => this.#listener.received(text),
      closed: (why) => {
        if (this.#open === channel) this.#listener.closed(why);
        else this.#failed(route, why);
      },
    };
    const channel = dial(this.#endpoint, listener, through);
    return channel;
  }

  #failed(route: 'direct' | 'forwarded', why: string): void {
    this.#errors[route] = why;
    if (route === 'direct') this.#directFailed.abort();
    const { direct, forwarded } = this.#errors;
    if (this.#open || direct === undefined || forwarded === undefined) return;
    this.#listener.closed(forwarded === '' ? direct : forwarded);
  }
}
