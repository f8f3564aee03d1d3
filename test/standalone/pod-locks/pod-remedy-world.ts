import { expect } from 'vitest';
import { findHolder, releaseHolder } from '../../../src/admin/repair/release-by-force.ts';
import type { PodLockProblem, PodLockProblemKind } from '../../../src/diagnosis/pod-locks/kinds.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import type { CasContext } from '../../../src/kube/lease/compare-and-swap.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { findLockToPause, resize } from '../../../src/primitives/lock/resize.ts';
import { lockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import { seconds } from '../operator/operator-world.ts';
import { PodLockWorld } from './pod-lock-world.ts';
import { must } from '../support/world/helpers.ts';

/** A cluster in which a person reads the diagnosis of Pod locks, and runs the commands of its remedies. */
export class PodRemedyWorld extends PodLockWorld {
  get timestamp(): string {
    return seconds(wallTimeOf(this.time));
  }

  snapshot(): Snapshot {
    const pods = this.handler.store.list('pods').flatMap((pod) => lockingPod(pod) ?? []);
    const list = { pods, listed: 'all', namespace: 'default' } as const;
    return new Snapshot(this.leases('lock').map(factsOf), wallTimeOf(this.time), list);
  }

  problems(): PodLockProblem[] {
    const { podLocks } = this.snapshot();
    return podLocks.problems().map(({ problem }) => problem);
  }

  /** Expects that this is the only problem after `ms`. */
  async expectProblem(kind: PodLockProblemKind, ms = 40_000): Promise<PodLockProblem> {
    await this.time.advance(ms);
    const problems = this.problems();
    expect(problems.map((problem) => problem.kind)).toEqual([kind]);
    return must(problems[0]);
  }

  /** Expects that this Pod holds the lock, that no other Pod may run, and that no problem remains or returns. */
  async expectSolved(holder: string): Promise<void> {
    // The operator's watches end at random times, so one may just be reconnecting.
    await this.time.runUntil(() => !this.podNamed(holder).isGated, 1_000);
    await this.start(holder);
    await this.time.advance(400_000);
    expect(this.problems()).toEqual([]);
    expect(this.ungated()).toEqual([holder]);
    expect(this.entries()[0]).toBe(holder);
  }

  async carryOut({ remedy }: PodLockProblem): Promise<void> {
    for (const { command } of remedy) {
      if (!command) continue;
      const [, verb, ...words] = command.filter((word) => word !== '--ignore-not-found');
      if (verb === 'describe' || verb === 'get') continue;
      if (verb !== 'taint') expect(words.splice(-2)).toEqual(['-n', 'default']);
      await this.#run(verb, words);
    }
  }

  /** Deletes a Pod gracefully. Expects that no other Pod is ungated before it has stopped. */
  async terminate(name: string): Promise<void> {
    if (this.podNamed(name).node !== '') {
      const before = this.ungated();
      await this.remove(name, 30);
      await this.time.advance(5_000);
      expect(this.ungated()).toEqual(before);
      await this.exit(name, 'Failed');
    }
    await this.remove(name);
  }

  async releaseByForce(lock: string, attempt?: string): Promise<void> {
    const cas = this.#person();
    const { holder } = await this.time.settled(findHolder(cas, lock, attempt));
    await this.time.settled(releaseHolder(cas, must(holder)));
    await this.idle();
  }

  async resizeTo(lock: string, permits: number): Promise<void> {
    const cas = this.#person();
    const found = must(await this.time.settled(findLockToPause(cas, lock)));
    await this.time.settled(resize(cas, found, permits));
    await this.idle();
  }

  async #run(verb: string | undefined, [target = '', ...rest]: string[]): Promise<void> {
    if (verb === 'delete') {
      for (const name of rest) await this.terminate(name);
    } else if (verb === 'release') {
      await this.releaseByForce(target, rest.at(-1));
    } else if (verb === 'resume') {
      await this.resizeTo(target, 1);
    } else if (verb === 'taint') {
      // Kubernetes deletes the Pods of a node that is out of service by force.
      for (const name of this.ungated())
        if (this.podNamed(name).node === rest[0]) await this.remove(name);
    } else {
      throw new Error(`cannot run the command ${String(verb)}`);
    }
  }

  #person(): CasContext {
    const { requests, host } = this.process('person', '');
    return { api: leaseApi(requests, 'default', 5_000), clock: host };
  }
}
