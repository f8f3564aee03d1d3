import { applicationKey, applicationKeysOf, type Application } from '../protocol/application.ts';
import type { ObservedContainer, ObservedPod } from '../protocol/observed-pod.ts';

/** A Pod may take this long to start. It is the default progress deadline of a Deployment. */
const START_MS = 600_000;
/** A container has recovered from a crash once it has run for this long. */
const RECOVERY_MS = 60_000;

/** An application, with the name of one Pod that runs, and of one that crashes or does not start. */
interface Replicas {
  readonly application: Application;
  running?: string;
  failing?: string;
}

/** The Pods of a namespace at one moment. They are indexed, so that each election costs only a few lookups. */
export class NamespacePods {
  readonly at: number;
  readonly #byName = new Map<string, ObservedPod>();
  readonly #applications = new Map<string, Replicas>();

  constructor(pods: Iterable<ObservedPod>, at: number) {
    this.at = at;
    for (const pod of pods) {
      const { name, application } = pod;
      this.#byName.set(name, pod);
      if (!application) continue;
      const replicas = this.#applications.getOrInsert(applicationKey(application), { application });
      const state = stateOf(pod, at);
      if (state !== 'starting') replicas[state] ??= name;
    }
  }

  find(name: string): ObservedPod | undefined {
    return this.#byName.get(name);
  }

  /** Finds the application of a Pod. If the Pod is gone or terminating, its name identifies the application. */
  replicasOf(pod: string): Readonly<Replicas> | undefined {
    const application = this.find(pod)?.application;
    const keys = application ? [applicationKey(application)] : applicationKeysOf(pod);
    return keys.map((key) => this.#applications.get(key)).find((found) => found !== undefined);
  }
}

function stateOf(pod: ObservedPod, now: number): 'running' | 'starting' | 'failing' {
  // The status of a Pod on a lost node still says that its containers run.
  if (pod.onLostNode) return 'failing';
  const containers = pod.containers.filter(({ isEphemeral }) => !isEphemeral);
  if (containers.some((one) => isCrashing(one, now))) return 'failing';
  if (containers.every((one) => one.isInit || isRunning(one))) return 'running';
  return now - (pod.createdAt ?? now) > START_MS ? 'failing' : 'starting';
}

function isRunning({ runsSince }: ObservedContainer): boolean {
  return runsSince > 0 && runsSince < Infinity;
}

function isCrashing(container: ObservedContainer, now: number): boolean {
  const [last] = container.terminations;
  if (!last) return false;
  if (isRunning(container)) return now - container.runsSince < RECOVERY_MS;
  return !container.isInit || last.exitCode !== 0;
}
