import { Leasehold } from '../../../../src/client/leasehold.ts';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { isSameJson, type KubeObject } from '../../../../src/testing/api-server/object.ts';
import { DirectNetwork } from '../../../../src/testing/virtual/direct-network.ts';
import { pause } from '../../../../src/util/clock.ts';
import { intercept, type TestPod } from '../../operator/operator-world.ts';
import { PodLockWorld } from '../../pod-locks/pod-lock-world.ts';
import { edited, fieldsOf, valuesOf, type Edit } from './edits.ts';
import { PROGRAMS, type Program } from './programs.ts';

const LATENCY_MS = 2;
/** For one process and one Lease. A loop without a pause sends 500. */
const MAX_REQUESTS_PER_SECOND = 100;

/** A person edits the stored Leases once. A mutating webhook edits each write, before it is stored. */
export const EDITORS = ['person', 'webhook', 'webhook that starts later'] as const;
export type Editor = (typeof EDITORS)[number];

/** Runs a program in three processes, of which one crashes, and finds loops of requests. */
export class Trial extends PodLockWorld {
  /** The last requests of each loop. */
  readonly loops: string[] = [];
  readonly errors: unknown[] = [];
  readonly #network = new DirectNetwork();

  /** Runs the program undisturbed, and returns the edits of all fields that it has written. */
  async findEdits(program: Program): Promise<Edit[]> {
    const edits = new Map<string, Edit[]>();
    this.mutateWrites((lease) => {
      for (const field of fieldsOf(lease))
        edits.set(
          JSON.stringify(field),
          valuesOf(field).map((value) => ({ ...field, value })),
        );
      return lease;
    });
    await this.#run(program, () => undefined);
    return [...edits.values()].flat();
  }

  async runWith(program: Program, editor: Editor, edit: Edit): Promise<void> {
    const startWebhook = (): void => this.mutateWrites((lease, old) => edited(lease, old, edit));
    if (editor === 'webhook') startWebhook();
    await this.#run(program, () => {
      if (editor === 'webhook that starts later') startWebhook();
      if (editor !== 'person') return;
      const { store } = this.handler;
      for (const lease of store.list('leases'))
        store.put('leases', edited(lease as Lease, undefined, edit) as KubeObject);
    });
  }

  mutateWrites(mutate: (lease: Lease, previous: Lease | undefined) => Lease): void {
    const { store } = this.handler;
    const put = store.put.bind(store);
    store.put = (storage, object) => {
      if (storage !== 'leases') return put(storage, object);
      const previous = store.get(storage, `default/${object.metadata.name ?? ''}`);
      const next = mutate(object as Lease, previous as Lease | undefined) as KubeObject;
      return previous && isSameJson(next, previous) ? previous : put(storage, next);
    };
  }

  async #run(program: Program, disturb: () => void): Promise<void> {
    const pods = [
      await this.#start('a', program),
      await this.#start('b', program),
      await this.#start('c', program),
    ] as const;
    if (program === 'operator') {
      this.#monitor('operator', this.leader({ podLocks: true, leaderLabel: true }));
      await this.gated('first');
      await this.gated('second');
    }
    await this.time.advance(6_000);
    disturb();
    await this.time.advance(4_000);
    await this.die(pods[1]);
    if (program === 'operator') await this.exit('first');
    await this.time.advance(12_000);
    for (const pod of pods) this.crash(pod);
  }

  async #start(name: string, program: Program): Promise<TestPod> {
    const pod = await this.pod(name);
    const { host, requests, uid } = pod;
    this.#monitor(name, pod);
    const isFirst = name === 'a';
    const owner = { apiVersion: 'v1', kind: 'Pod', name, uid };
    // An unverified process watches its session and term, and so reacts to an edit at once.
    const identity = { name, owner, container: 'main', isUnverified: isFirst };
    const leasehold = new Leasehold(
      requests,
      { clock: host, random: this.nextRandom, observe: (event) => this.events.push(event) },
      { namespace: 'default', identity, ttl: 6, network: this.#network.of(host) },
      () => undefined,
    );
    const caller = { leasehold, isFirst, work: () => pause(host, 2_000) };
    const call = (): void => {
      void PROGRAMS[program](caller)
        .catch((error: unknown) => this.errors.push(error))
        .then(() => host.schedule(1_500, call));
    };
    call();
    await this.time.advance(100);
    return pod;
  }

  /** Delays and counts the requests of a process, and stops the process if it loops. */
  #monitor(name: string, { host, requests }: Pick<TestPod, 'host' | 'requests'>): void {
    const recent = new Map<string, string[]>();
    const count = (method: string, object: string): Promise<void> => {
      // All sessions of a process count as one Lease.
      const subject = object.replace(/.*[/=]/, '').replace(/(?<=^.)-[0-9a-f]{8}$/, '-session');
      const key = `${Math.floor(this.time.now / 1_000)} ${subject}`;
      const methods = [...(recent.get(key) ?? []), method];
      recent.set(key, methods);
      if (methods.length > MAX_REQUESTS_PER_SECOND) {
        this.loops.push(`${name} on ${subject}: ${methods.slice(-4).join(' ')}`);
        this.crash({ host, requests });
      }
      return pause(host, LATENCY_MS);
    };
    intercept(requests, ({ method, path, body }, send) =>
      count(method, (body as Partial<Lease> | undefined)?.metadata?.name ?? path).then(send),
    );
    const openWatch = requests.openWatch.bind(requests);
    requests.openWatch = (path, query, ...limits) =>
      count('WATCH', query.fieldSelector ?? path).then(() => openWatch(path, query, ...limits));
  }
}
