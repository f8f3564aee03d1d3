import { Leasehold } from '../../../../src/client/leasehold.ts';
import {
  openTelemetry,
  type Telemetry,
} from '../../../../src/client/open-telemetry/open-telemetry.ts';
import { fanOut } from '../../../../src/client/observers.ts';
import { ApiHandler } from '../../../../src/testing/api-server/handler.ts';
import { DirectNetwork } from '../../../../src/testing/virtual/direct-network.ts';
import { DirectRequests } from '../../../../src/testing/virtual/direct-requests.ts';
import { VirtualHost } from '../../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../../src/testing/virtual/time.ts';
import { pause } from '../../../../src/util/clock.ts';

export interface Client {
  readonly leasehold: Leasehold;
  readonly host: VirtualHost;
  readonly warnings: readonly string[];
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<void>;
  readonly crash: () => void;
}

export interface ClientOptions {
  readonly namespace?: string;
  /** Replaces the hooks of the registered SDK. */
  readonly telemetry?: Telemetry;
}

/** Like a `TestCluster`, but its clients report to the registered SDK. */
export class InstrumentedCluster {
  readonly time = new VirtualTime();
  readonly #network = new DirectNetwork();
  readonly #handler = new ApiHandler({
    clock: new VirtualHost(this.time),
    random: Math.random,
    tokenKey: 'key',
  });

  async client(name: string, options: ClientOptions = {}): Promise<Client> {
    const warnings: string[] = [];
    const warn = (warning: unknown): void => void warnings.push(String(warning));
    const { namespace = 'default', telemetry = await openTelemetry('0', warn) } = options;
    const observe = fanOut(telemetry ? [telemetry.observe] : [], warn);
    const host = new VirtualHost(this.time);
    const requests = new DirectRequests(this.#handler, host, this.#handler.tokens.ofUser(name));
    const leasehold = new Leasehold(
      requests,
      { ...telemetry, clock: host, random: Math.random, observe },
      { namespace, identity: { name, owner: undefined }, ttl: 15, network: this.#network.of(host) },
      () => undefined,
    );
    const crash = (): void => {
      requests.close();
      host.crash();
    };
    return { leasehold, host, warnings, sleep: (ms, signal) => pause(host, ms, signal), crash };
  }
}
