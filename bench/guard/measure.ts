import { formatEntry } from '../../src/protocol/entry.ts';
import { microTime, type Lease } from '../../src/protocol/lease.ts';
import {
  HOLDER_PREFIX,
  NEVER_EXPIRES,
  QUEUE_PREFIX,
  parseRecord,
} from '../../src/protocol/record.ts';
import { settle, settledLease } from '../../src/protocol/settle.ts';
import { Guarded, type LeaseResponse, type Pod } from '../../harness/cluster/guarded.ts';
import setup, { sharedCluster } from '../../harness/cluster/shared.ts';
import type { Figure } from '../support/report.ts';
import { median } from '../../harness/util/statistics.ts';

/**
 * The command-line arguments, as in `npm run bench -- guard 100 1000`. Each is a number of extra sessions to create in
 * the guarded namespace.
 */
const given = process.argv.slice(3).filter((word) => word !== '--before-1.36');
const crowds = given.length > 0 ? given.map(Number) : [0, 5_000];
/**
 * Whether to install the admission policies for Kubernetes versions before 1.36. Those policies slow down writes to
 * lock Leases.
 */
const isOld = process.argv.includes('--before-1.36');
const turns = isOld ? 30 : 400;
const warmUp = isOld ? 5 : 50;
const creators = 32;

/**
 * Measures the overhead of the guard (the admission policies). Sends the same writes alternately to a guarded and an
 * unguarded namespace. The writes renew a session, add a waiter to the queue, and hand over a lock.
 */
export async function measure(): Promise<Figure[]> {
  const stop = await setup();
  try {
    await using guarded = isOld
      ? await Guarded.install(await sharedCluster(), ['guard'])
      : await Guarded.open();
    const open = await guarded.cluster.createNamespace();
    const places = [
      await LockNamespace.prepare(guarded, guarded.namespace),
      await LockNamespace.prepare(guarded, open),
    ];
    const figures: Figure[] = [];
    let present = 0;
    for (const crowd of crowds) {
      await addSessions(guarded, present, crowd);
      present = crowd;
      for (let turn = 0; turn < turns + warmUp; turn += 1) {
        if (turn === warmUp) for (const place of places) place.forget();
        for (const place of places) await place.turn();
      }
      for (const what of ['renewal', 'join', 'handover'] as const) {
        const [inside = 0, outside = 0] = places.map((place) => median(place.times[what]));
        figures.push({
          name: `${what}-${crowd}`,
          value: inside - outside,
          atMost: 4.5,
          meaning: `ms more in a guarded namespace with ${crowd} sessions: ${inside.toFixed(2)} over ${outside.toFixed(2)}`,
        });
      }
      figures.push({
        name: `settling-${crowd}`,
        value: median(await settlings(places[0])),
        meaning: 'ms for a waiter to remove a dead holder in that namespace',
      });
    }
    await guarded.cluster.deleteNamespace(open);
    return figures;
  } finally {
    await stop();
  }
}

async function settlings(place: LockNamespace | undefined): Promise<number[]> {
  const times: number[] = [];
  while (place && times.length < 3) times.push(await place.settle());
  return times;
}

async function addSessions(guarded: Guarded, from: number, to: number): Promise<void> {
  const numbers = Array.from({ length: to - from }, (_, index) => from + index).values();
  const path = `/apis/coordination.k8s.io/v1/namespaces/${guarded.namespace}/leases`;
  const create = async (): Promise<void> => {
    for (const number of numbers) {
      const name = `crowd-${number}`;
      await guarded.cluster.expect('POST', path, session(name, 'user:crowd'));
    }
  };
  await Promise.all(Array.from({ length: creators }, create));
}

function session(name: string, principal: string): Lease {
  const time = microTime(Date.now());
  return {
    metadata: {
      name,
      labels: { 'leasehold.dev/role': 'session' },
      annotations: { 'leasehold.dev/holder-principal': principal },
    },
    spec: { holderIdentity: name, leaseDurationSeconds: 3_600, acquireTime: time, renewTime: time },
  };
}

interface Contender {
  readonly pod: Pod;
  session: Lease;
}

/** A namespace with a lock and two Pods that compete for it. */
class LockNamespace {
  times = { renewal: [] as number[], join: [] as number[], handover: [] as number[] };
  #lock: Lease;
  #holder: Contender;
  #other: Contender;
  #attempts = 1;

  private constructor(lock: Lease, holder: Contender, other: Contender) {
    this.#lock = lock;
    this.#holder = holder;
    this.#other = other;
  }

  static async prepare(guarded: Guarded, namespace: string): Promise<LockNamespace> {
    const contender = async (name: string): Promise<Contender> => {
      const pod = await guarded.pod(name, 'app', namespace);
      return { pod, session: bodyOf(await pod.send('POST', '', session(name, pod.principal))) };
    };
    const [holder, other] = [await contender('a'), await contender('b')];
    const spec = {
      holderIdentity: 'a',
      leaseDurationSeconds: NEVER_EXPIRES,
      renewTime: microTime(Date.now()),
    };
    const annotations = { [`${HOLDER_PREFIX}a-1`]: entryOf(holder) };
    const metadata = { name: 'lock', labels: { 'leasehold.dev/role': 'lock' }, annotations };
    const lock = bodyOf(await holder.pod.send('POST', '', { metadata, spec }));
    return new LockNamespace(lock, holder, other);
  }

  forget(): void {
    this.times = { renewal: [], join: [], handover: [] };
  }

  async turn(): Promise<void> {
    const [holder, other] = [this.#holder, this.#other];
    const renewed = { ...holder.session.spec, renewTime: microTime(Date.now()) };
    const renewal = { ...holder.session, spec: renewed };
    holder.session = await this.#time(
      'renewal',
      holder.pod.send('PUT', holder.pod.name, renewal).then(bodyOf),
    );
    await this.#time('join', this.#join(other));
    await this.#time('handover', this.#passOn(holder.pod));
    [this.#holder, this.#other] = [other, holder];
  }

  /** Deletes the holder's session and lets the waiter remove the holder. Returns the duration in milliseconds. */
  async settle(): Promise<number> {
    const [holder, other] = [this.#holder, this.#other];
    const { pod } = holder;
    bodyOf(await pod.send('DELETE', pod.name));
    await this.#join(other);
    const started = performance.now();
    // Retry, because the admission policy sees the deletion with a short delay.
    while (
      !(await this.#passOn(other.pod).then(
        () => true,
        () => false,
      ))
    );
    const took = performance.now() - started;
    holder.session = bodyOf(await pod.send('POST', '', session(pod.name, pod.principal)));
    [this.#holder, this.#other] = [other, holder];
    return took;
  }

  async #join({ pod, ...contender }: Contender): Promise<Lease> {
    this.#attempts += 1;
    const key = `${QUEUE_PREFIX}${pod.name}-${this.#attempts}`;
    const { uid, resourceVersion } = this.#lock.metadata;
    const entry = entryOf({ pod, ...contender }, resourceVersion);
    const joining = { metadata: { uid, annotations: { [key]: entry } } };
    const contentType = 'application/merge-patch+json';
    this.#lock = bodyOf(await pod.send('PATCH', 'lock', joining, { contentType }));
    return this.#lock;
  }

  /** Removes the holder and grants the lock to the waiter. */
  async #passOn(pod: Pod): Promise<Lease> {
    const record = parseRecord(this.#lock);
    const settlement = settle(record, () => false, record.holders[0]?.id);
    if (settlement.action !== 'write') throw new Error(`unexpected: ${settlement.action}`);
    const next = settledLease(record, settlement, microTime(Date.now()));
    this.#lock = bodyOf(await pod.send('PUT', 'lock', next));
    return this.#lock;
  }

  async #time(what: keyof LockNamespace['times'], writing: Promise<Lease>): Promise<Lease> {
    const started = performance.now();
    const body = await writing;
    this.times[what].push(performance.now() - started);
    return body;
  }
}

function entryOf({ pod, session }: Contender, seen?: string): string {
  return formatEntry({
    session: pod.name,
    sessionUid: session.metadata.uid ?? '',
    ttl: 15,
    mode: 'exclusive',
    data: undefined,
    principal: pod.principal,
    since: microTime(Date.now()),
    ...(seen !== undefined && { seen: BigInt(seen) }),
  });
}

function bodyOf({ status, body }: LeaseResponse): Lease {
  if (status >= 300) throw new Error(body.message);
  return body;
}
