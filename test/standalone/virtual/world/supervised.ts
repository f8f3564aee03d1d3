import { giveUpTerm, reclaim, type Reclaimed } from '../../../../src/supervisor/reclaim.ts';
import { VirtualHost } from '../../../../src/testing/virtual/host.ts';
import { leaseApi } from '../../../../src/kube/lease/lease-api.ts';
import { AnnouncementLog } from '../../sim/life/supervisor.ts';
import { SimulatedRequests } from '../../sim/world/requests.ts';
import { World } from './world.ts';

/** A world in which process `a` has a supervisor that cleans up after its death. */
export class SupervisedWorld extends World {
  readonly notebook = new AnnouncementLog();
  readonly giveUp = new AbortController();
  readonly #host = new VirtualHost(this.time);
  readonly #api = leaseApi(
    new SimulatedRequests(this, this.#host, 'supervisor'),
    'default',
    10_000,
  );

  constructor() {
    super();
    this.process('a', { announcer: this.notebook });
  }

  /** Crashes `a`, and lets the supervisor release the locks that it has announced. */
  async die(): Promise<Reclaimed[]> {
    this.a.crash();
    const casContext = { api: this.#api, clock: this.#host };
    const { signal } = this.giveUp;
    return Promise.all(this.notebook.read().map((one) => reclaim(casContext, one, signal)));
  }

  /** Crashes `a`, and lets the supervisor release the election terms that it has announced. */
  async dieLeading(): Promise<boolean[]> {
    this.a.crash();
    const casContext = { api: this.#api, clock: this.#host };
    const { signal } = this.giveUp;
    return Promise.all(
      this.notebook.lastTerms().map((term) => giveUpTerm(casContext, term, signal)),
    );
  }
}
