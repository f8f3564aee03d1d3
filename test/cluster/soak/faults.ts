import { setTimeout as sleep } from 'node:timers/promises';
import { microTime, ROLE_LABEL, type Lease } from '../../../src/protocol/lease.ts';
import { lockSpec } from '../../../src/protocol/settle.ts';
import type { ApiServer } from '../../../src/testing/index.ts';

const PATH = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
const MAX_STALL_MS = 6_000;

/** Injects faults during the run, so that every recovery path of the client is exercised often. */
export class Faults {
  readonly counts: Record<string, number> = {};
  readonly #server: ApiServer;
  readonly #token: string;

  /** @param token - the token of the client under test */
  constructor(server: ApiServer, token: string) {
    this.#server = server;
    this.#token = token;
  }

  async run(signal: AbortSignal): Promise<void> {
    const rest = (max: number): Promise<void> =>
      sleep(Math.random() * max, undefined, { signal }).catch(() => undefined);
    const kinds = [this.#reset, this.#reset, this.#stall, this.#revoke, this.#reset, this.#compact];
    for (let turn = 0; !signal.aborted; turn += 1) {
      await kinds[turn % kinds.length]?.();
      await rest(20_000);
    }
  }

  /** Creates a lock whose holder is dead: its session is never renewed. */
  createDeadHolder(lock: string): void {
    const session = `dead-${lock}`;
    const now = microTime(Date.now());
    const made = this.#request('POST', PATH, {
      metadata: { name: session, labels: { [ROLE_LABEL]: 'session' } },
      spec: {
        holderIdentity: 'dead',
        leaseDurationSeconds: 2,
        acquireTime: now,
        renewTime: now,
      },
    }) as Lease;
    const entry = `v=1 session=${session} uid=${made.metadata.uid ?? ''} ttl=2 mode=exclusive`;
    this.#request('POST', PATH, {
      metadata: {
        name: lock,
        labels: { [ROLE_LABEL]: 'lock' },
        annotations: { 'holder.leasehold.dev/dead-1': entry },
      },
      spec: lockSpec(session, now),
    });
  }

  readonly #reset = (): Promise<void> => {
    this.#count('connections broken');
    this.#server.interrupt({ kind: 'reset', token: this.#token })();
    return Promise.resolve();
  };

  readonly #stall = async (): Promise<void> => {
    this.#count('API server silent');
    const end = this.#server.interrupt({ kind: 'stall', token: this.#token });
    await sleep(Math.random() * MAX_STALL_MS);
    end();
  };

  readonly #compact = (): Promise<void> => {
    this.#count('history compacted');
    this.#server.compact();
    return Promise.resolve();
  };

  /** Revokes the sessions of the client under test. Another client would do the same if those sessions had expired. */
  readonly #revoke = (): Promise<void> => {
    this.#count('session revoked');
    const { items } = this.#request(
      'GET',
      `${PATH}?labelSelector=${encodeURIComponent(`${ROLE_LABEL}=session`)}`,
    ) as { items: Lease[] };
    for (const { metadata, spec } of items) {
      if (spec?.holderIdentity !== 'soak') continue;
      const blank = { spec: { holderIdentity: '', renewTime: microTime(Date.now()) } };
      this.#request('PATCH', `${PATH}/${metadata.name}`, blank);
    }
    return Promise.resolve();
  };

  #count(kind: string): void {
    this.counts[kind] = (this.counts[kind] ?? 0) + 1;
  }

  #request(method: string, url: string, body?: object): unknown {
    const response = this.#server.handler.handle({
      method,
      url,
      headers: {
        authorization: `Bearer ${this.#server.adminToken}`,
        'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      },
      body: body === undefined ? '' : JSON.stringify(body),
    });
    if (response.status >= 300) throw new Error(`${method} ${url}: ${response.status}`);
    if (!('body' in response)) throw new Error('a watch');
    return JSON.parse(response.body);
  }
}
