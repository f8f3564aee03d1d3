import { LeaseholdError, textOf } from '../util/errors.ts';
import { openCluster, type Cluster } from '../kube/cluster.ts';
import type { AnnouncedProcess } from '../client/announcement.ts';
import { Announcements, isChild, type Announced } from './announcements.ts';
import { crashDelayFor } from '../protocol/crash-delay.ts';
import { Orphans } from './orphans.ts';
import { reclaimAll, type ReclaimCounts } from './reclaim-all.ts';
import { crashDelayOfTerm } from './reclaim.ts';

const SHUTDOWN_TIMEOUT_MS = 5_000;
const WARM_UP_TIMEOUT_MS = 2_000;

const REMEDY =
  "make the application the direct child: start it as 'leasehold run -- node app.js' instead of through npm, or use 'exec node app.js' in a script";

/**
 * The part of `leasehold run` that releases the command's locks if the command dies. The supervisor has no timers while
 * the command runs. It sends only two requests in that time, to open its connections to the API server. It does not
 * keep them open, which would take periodic requests.
 */
export class Supervisor {
  readonly #announcements: Announcements | undefined;
  readonly #log: (message: string) => void;
  readonly #shutdownTimeoutMs: number;
  readonly #clusters = new Map<string, Promise<Cluster>>();
  #child: number | undefined;
  #hasWarnedOfIndirectChild = false;

  /** @param shutdownTimeoutMs - how long to try to release the locks after a shutdown request */
  constructor(log: (message: string) => void, shutdownTimeoutMs = SHUTDOWN_TIMEOUT_MS) {
    this.#log = log;
    this.#shutdownTimeoutMs = shutdownTimeoutMs;
    this.#announcements = Announcements.open();
    if (!this.#announcements) {
      log(
        'neither /dev/shm nor the directory for temporary files can be written to, so if the command dies, its locks are freed only after their ttl; mount an emptyDir at /tmp',
      );
    }
  }

  /** The environment variables that the supervised command needs to report its locks. */
  get variables(): Readonly<Record<string, string>> {
    return this.#announcements?.variables ?? {};
  }

  started(child: number): void {
    this.#child = child;
    this.#announcements?.onFirst((first) => {
      if (isChild(first, child)) void this.#warmUp(first);
      else this.#warnOfIndirectChild(first.pid);
    });
  }

  /**
   * Ends the command's child processes if it had locks, and releases these after their crash delay. Call this when the
   * command has exited. Resolves when the locks are released, or after a timeout. Never rejects.
   *
   * @param shutdown - aborts when a signal requests the shutdown of the command
   */
  async ended(shutdown: AbortSignal): Promise<void> {
    if (!this.#announcements) return;
    const orphans = new Orphans(this.variables);
    try {
      await this.#reclaim(this.#announcements.read(), orphans, shutdown);
    } catch (error) {
      this.#log(`the locks of the command are freed only after their ttl: ${textOf(error)}`);
    } finally {
      this.#announcements.close();
    }
    await orphans.untilHoldersExit();
  }

  async #reclaim(
    announced: readonly Announced[],
    orphans: Orphans,
    shutdown: AbortSignal,
  ): Promise<void> {
    const left = announced.filter(({ sessions, terms }) => sessions.length + terms.length > 0);
    const child = this.#child;
    const own = left.filter((one) => child !== undefined && isChild(one.process, child));
    const other = left.find((one) => !own.includes(one));
    if (other) this.#warnOfIndirectChild(other.process.pid);
    if (own.length === 0) return;
    const graceMs = gracePeriodOf(own);
    // The crash delay starts after this, because the children may have requests in flight too.
    if (graceMs !== undefined && (await orphans.end(graceMs))) {
      this.#log('the command died with a lock, so the supervisor ended its child processes');
    }
    const startedAt = performance.now();
    const results = await reclaimAll(
      own.map((one) => ({ ...one, open: () => this.#checkedClusterOf(one.process) })),
      { log: this.#log, shutdown, shutdownTimeoutMs: this.#shutdownTimeoutMs },
    );
    const took = (performance.now() - startedAt).toFixed(0);
    const done = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    const sum = (count: (one: ReclaimCounts) => number): string =>
      String(done.reduce((total, one) => total + count(one), 0));
    if (done.some(({ sessions, terms }) => sessions + terms > 0)) {
      this.#log(
        `the command died without closing its client, so the supervisor revoked ${sum((one) => one.sessions)} session(s), cleaned up ${sum((one) => one.locks)} lock(s) that it held or waited for, ${sum((one) => one.passedOn)} of them now held by others, and gave up ${sum((one) => one.terms)} leadership(s), in ${took} ms`,
      );
    }
    const failed = results.find((one) => one.status === 'rejected');
    if (failed) throw failed.reason as Error;
  }

  async #checkedClusterOf(process: AnnouncedProcess): Promise<Cluster> {
    const cluster = await this.#clusterOf(process);
    const { access } = cluster;
    // Ignore a trailing slash when comparing the API server URLs, because a `KubeConfig` object strips that slash.
    if (access.server.replace(/\/$/, '') !== process.server.replace(/\/$/, '')) {
      throw new LeaseholdError(
        'CONFIGURATION',
        `the command used the API server ${process.server}, but leasehold run is configured for ${access.server}; give both the same kubeconfig`,
      );
    }
    return { ...cluster, namespace: process.namespace };
  }

  /** Loads the kubeconfig and opens the connections in advance, so that releasing locks needs no TLS handshake. */
  async #warmUp(process: AnnouncedProcess): Promise<void> {
    try {
      const { transport } = await this.#clusterOf(process);
      const version = { method: 'GET', path: '/version', deadline: WARM_UP_TIMEOUT_MS } as const;
      await Promise.all([
        transport.request(version),
        transport.request({ ...version, lane: 'heartbeats' }),
      ]);
    } catch {
      // Ignore the error. A persistent error is reported later, when the supervisor tries to release locks.
    }
  }

  #clusterOf(process: AnnouncedProcess): Promise<Cluster> {
    const { kubeconfig, context, cluster, user, as, asGroup, asUid } = process;
    const choice = { kubeconfig, context, cluster, user, as, asGroup, asUid };
    const key = JSON.stringify(choice);
    let opened = this.#clusters.get(key);
    if (!opened) {
      opened = openCluster({ ...choice, namespace: process.namespace }, { kubeconfig: 'ignore' });
      this.#clusters.set(key, opened);
      // Do not cache a failure. The kubeconfig may have been fixed by the next call.
      opened.catch(() => this.#clusters.delete(key));
    }
    return opened;
  }

  #warnOfIndirectChild(pid: number): void {
    if (this.#hasWarnedOfIndirectChild) return;
    this.#hasWarnedOfIndirectChild = true;
    this.#log(
      `process ${pid} uses leasehold and is not the command itself, so its death cannot be detected and its locks are then freed only after their ttl; ${REMEDY}`,
    );
  }
}

/** How many ms the children of a dead command get before SIGKILL. Undefined if it cannot have held anything. */
function gracePeriodOf(own: readonly Announced[]): number | undefined {
  const delays = own.flatMap(({ sessions, terms }) => [
    ...sessions
      .filter(({ attempts }) => attempts.length > 0)
      .map(({ ttl, crashDelayMs }) => crashDelayFor(ttl * 1_000, crashDelayMs)),
    ...terms.map(crashDelayOfTerm),
  ]);
  return delays.length > 0 ? Math.min(...delays) : undefined;
}
