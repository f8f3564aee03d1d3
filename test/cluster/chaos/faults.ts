import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from '../../../harness/cluster/server.ts';
import { monotonic, type Fault } from './history.ts';
import type { FaultKind, FaultPlan } from './fault-plans.ts';
import type { LockServers } from './lock-servers.ts';
import { CLEAR, type Conditions, type FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import type { SeededRandom } from '../../../harness/util/seeded-random.ts';
import { ServerFaults } from './server-faults.ts';
import type { RecoveryWatch } from './recovery.ts';
import type { WorkerSlot } from './workers.ts';

/**
 * The duration of an isolated fault, as a multiple of the TTL of the affected process. The factor is above 1, so that
 * the session of that process expires.
 */
const SINGLE_FAULT_TTLS = 1.5;
/** An isolated fault should hit a lock holder. The scheduler waits at most this long for some worker to hold a lock. */
const HOLD_TIMEOUT_MS = 3_000;
/** Probability of choosing a kind of fault that has not been injected yet. */
const NEW_KIND_PROBABILITY = 0.5;

/** A period in which injected faults were active. A fault-free period follows it. */
export interface Storm {
  readonly at: number;
  readonly until: number;
  /** Whether the period had only a single fault. */
  readonly single: boolean;
}

interface FaultSchedulerDeps {
  readonly cluster: Cluster;
  readonly workers: readonly WorkerSlot[];
  readonly random: SeededRandom;
  readonly recovery: RecoveryWatch;
  readonly lockServers?: LockServers | undefined;
}

/**
 * Injects random faults into workers, network links and servers. The random seed determines which faults are chosen.
 */
export class FaultScheduler {
  readonly faults: Fault[] = [];
  readonly storms: Storm[] = [];
  readonly #workers: readonly WorkerSlot[];
  readonly #servers: ServerFaults;
  readonly #random: SeededRandom;
  readonly #recovery: RecoveryWatch;
  readonly #lockServers: LockServers | undefined;
  readonly #plan: FaultPlan;
  readonly #kinds: readonly (readonly [FaultKind, number])[];
  readonly #active = new Set<Promise<void>>();
  #over = new AbortController();
  #single = false;

  /** @param only - if set, only faults whose kind begins with one of these prefixes are injected */
  constructor(
    { cluster, workers, random, recovery, lockServers }: FaultSchedulerDeps,
    plan: FaultPlan,
    only?: readonly string[],
  ) {
    this.#workers = workers;
    this.#servers = new ServerFaults(cluster, random);
    this.#random = random;
    this.#recovery = recovery;
    this.#lockServers = lockServers;
    this.#plan = plan;
    this.#kinds = plan.weights.filter(
      ([kind]) => !only || only.some((prefix) => kind.startsWith(prefix)),
    );
  }

  /**
   * Injects faults for the given time. Alternates between storms, which are periods of overlapping faults, and single
   * faults. A fault-free period follows every storm and every single fault, even at the end of the run.
   */
  async run(milliseconds: number): Promise<void> {
    const end = monotonic() + milliseconds;
    if (this.#kinds.length === 0) await sleep(milliseconds);
    const { singles: planned, betweenStorms, stormMs, calmAfter } = this.#plan;
    const singles = planned.filter((kind) => this.#kinds.some(([allowed]) => allowed === kind));
    let next = 0;
    while (monotonic() < end && this.#kinds.length > 0) {
      await this.#storm(false, () => this.#injectUntil(Math.min(monotonic() + stormMs, end)));
      await this.#recovery.calm(calmAfter('storm'));
      for (let count = 0; count < betweenStorms && monotonic() <= end; count += 1) {
        const single = singles[next % singles.length];
        next += 1;
        if (single === undefined) break;
        await this.#storm(true, async () => {
          await this.#untilHeld();
          await this.#begin(single);
        });
        await this.#recovery.calm(calmAfter(single));
      }
    }
  }

  async #storm(single: boolean, inject: () => Promise<void>): Promise<void> {
    const at = monotonic();
    this.#single = single;
    this.#over = new AbortController();
    await inject();
    this.storms.push({ at, until: monotonic(), single });
  }

  /** Keeps injecting random faults until the given time, and then ends all active faults. */
  async #injectUntil(until: number): Promise<void> {
    while (monotonic() < until) {
      await sleep(this.#random.between(50, 500));
      const fault = this.#begin(this.#kind()).finally(() => this.#active.delete(fault));
      this.#active.add(fault);
    }
    this.#over.abort();
    await Promise.all(this.#active);
  }

  async #untilHeld(): Promise<void> {
    const end = monotonic() + HOLD_TIMEOUT_MS;
    while (monotonic() < end && !this.#workers.some((worker) => worker.holds)) await sleep(5);
  }

  #kind(): FaultKind {
    const fresh = this.#kinds.filter(([kind]) => !this.faults.some((fault) => fault.kind === kind));
    const isFresh = fresh.length > 0 && this.#random.chance(NEW_KIND_PROBABILITY);
    return this.#random.weighted(isFresh ? fresh : this.#kinds);
  }

  async #begin(kind: FaultKind): Promise<void> {
    const [family = ''] = kind.split('-');
    if (family === 'kill') return this.#kill(kind);
    if (kind === 'host-kill-with-client') {
      const ofClient = this.#random.pick(['kill', 'kill-with-supervisor'] as const);
      await Promise.all([this.#kill(ofClient), this.#disruptLockServer(kind)]);
      return;
    }
    if (family === 'freeze') return this.#freeze();
    if (family === 'clock') {
      this.#jump();
      return;
    }
    if (family === 'link') {
      const worker = this.#victim();
      return this.#disruptLink(kind, worker, [worker.proxy]);
    }
    if (family === 'route') {
      const worker = this.#victim();
      // In 70 % of the cases, disrupt the worker's connections to all lock servers. Otherwise disrupt its connections
      // to one lock server.
      const isAll = this.#random.chance(0.7);
      return this.#disruptLink(
        kind,
        worker,
        isAll ? worker.routes : [this.#random.pick(worker.routes)],
      );
    }
    if (family === 'uplink' || family === 'host') return this.#disruptLockServer(kind);
    const fault = await this.#servers.inject(kind, this.#over.signal);
    if (fault) this.faults.push(fault);
  }

  async #kill(kind: FaultKind): Promise<void> {
    const withSupervisor = kind === 'kill-with-supervisor';
    const worker = this.#victim(withSupervisor);
    if (worker.disturbed || !worker.running) return;
    worker.disturbed = true;
    const detail = worker.process;
    const at = monotonic();
    await worker.kill(withSupervisor);
    this.faults.push({ kind, target: worker.name, at, until: monotonic(), detail });
    await this.#pause(this.#random.between(0, 1_500));
    worker.start();
    worker.disturbed = false;
  }

  async #freeze(): Promise<void> {
    const worker = this.#victim();
    if (worker.disturbed || !worker.running) return;
    worker.disturbed = true;
    const at = monotonic();
    if (await worker.freeze()) {
      await this.#pause(this.#length(worker, 0.1, 2));
      await worker.thaw();
      const detail = worker.process;
      this.faults.push({ kind: 'freeze', target: worker.name, at, until: monotonic(), detail });
    }
    worker.disturbed = false;
  }

  #jump(): void {
    const worker = this.#victim();
    const at = monotonic();
    const hours = this.#random.between(-2, 2);
    worker.jump(hours * 3_600_000);
    const detail = `${hours.toFixed(2)} h`;
    this.faults.push({ kind: 'clock-jump', target: worker.name, at, until: at, detail });
  }

  /**
   * Picks the worker that a fault will hit. Prefers a lock holder, because the failure of a holder forces the other
   * workers to recover the lock.
   */
  #victim(supervisedOnly = false): WorkerSlot {
    const workers = this.#workers.filter(({ traits }) => !supervisedOnly || traits.supervised);
    const holders = workers.filter((worker) => worker.holds && !worker.disturbed);
    const isAny = holders.length === 0 || (!this.#single && this.#random.chance(0.2));
    return this.#random.pick(isAny ? workers : holders);
  }

  /** @param of - the worker or server that owns the connections */
  async #disruptLink(
    kind: FaultKind,
    of: { readonly name: string; readonly ttl: number },
    proxies: readonly FaultProxy[],
  ): Promise<void> {
    const random = this.#random;
    const what = kind.slice(kind.indexOf('-') + 1);
    const at = monotonic();
    const set = (up: Conditions, down: Conditions): void => {
      for (const proxy of proxies) proxy.set(up, down);
    };
    const blocked = { ...CLEAR, blocked: true };
    let last = this.#length(of, 0.05, 1.5);
    if (what === 'reset') {
      for (const proxy of proxies) proxy.reset();
      last = 0;
    } else if (what === 'latency') {
      const slow = { ...CLEAR, latency: random.between(5, 300) };
      set(slow, slow);
      last *= 2;
    } else if (what === 'bandwidth') {
      const narrow = { ...CLEAR, bytesPerSecond: random.between(2_000, 50_000) };
      set(narrow, narrow);
    } else if (what === 'cut') for (const proxy of proxies) proxy.cut();
    else if (what === 'blackhole') set(blocked, blocked);
    else if (what === 'deaf') set(CLEAR, blocked);
    else if (what === 'late') set(blocked, CLEAR);
    else {
      for (const proxy of proxies) proxy.strand();
      last *= 3;
    }
    await this.#pause(last);
    // The `deaf` fault delays all responses until the fault ends. In half of the cases, reset the connections, so that
    // the delayed responses are lost.
    const isReset = what === 'deaf' && random.chance(0.5);
    for (const proxy of proxies) {
      if (isReset) proxy.reset();
      proxy.heal();
    }
    this.faults.push({ kind, target: of.name, at, until: monotonic() });
  }

  async #disruptLockServer(kind: FaultKind): Promise<void> {
    const servers = this.#lockServers;
    const server = servers?.victim(this.#random);
    if (!servers || !server) return;
    if (kind.startsWith('uplink')) return this.#disruptLink(kind, server, [server.proxy]);
    const target = kind === 'host-update' ? 'lock servers' : server.name;
    const at = monotonic();
    if (kind === 'host-update') await servers.update();
    else if (kind === 'host-freeze') {
      await server.freeze(() => this.#pause(this.#length(server, 0.1, 4)));
    } else if (
      kind === 'host-kill' ||
      (kind === 'host-kill-with-client' && this.#random.chance(0.5))
    ) {
      this.faults.push({ kind, target, at, until: at });
      return server.crash();
    } else {
      server.disturbed = true;
      await server.end(kind === 'host-end' ? 'SIGTERM' : 'SIGKILL');
      this.faults.push({ kind, target, at, until: monotonic() });
      await this.#pause(this.#random.between(0, 3_000));
      await server.start();
      server.disturbed = false;
      return;
    }
    this.faults.push({ kind, target, at, until: monotonic() });
  }

  /** Picks the duration of a fault, in milliseconds. `min` and `max` are multiples of the target's TTL. */
  #length({ ttl }: { readonly ttl: number }, min: number, max: number): number {
    return (this.#single ? SINGLE_FAULT_TTLS : this.#random.between(min, max)) * ttl * 1_000;
  }

  /** Sleeps, but wakes early when the current period of faults ends. */
  async #pause(milliseconds: number): Promise<void> {
    await sleep(milliseconds, undefined, { signal: this.#over.signal }).catch(() => undefined);
  }
}
