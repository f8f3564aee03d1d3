import { giveUpTerm, reclaim, type Reclaimed } from '../../../../src/supervisor/reclaim.ts';
import { VirtualHost } from '../../../../src/testing/virtual/host.ts';
import { leaseApi } from '../../../../src/kube/lease/lease-api.ts';
import { AnnouncementLog } from '../../sim/life/supervisor.ts';
import { SimulatedRequests } from '../../sim/world/requests.ts';
import { World } from './world.ts';

/** A simulated cluster in which process `a` has a supervisor, which releases the locks of `a` when `a` dies. */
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

  /** Crashes process `a`, and lets the supervisor release the registered locks of `a`. */
  async die(): Promise<Reclaimed[]> {
    this.a.crash();
    const casContext = { api: this.#api, clock: this.#host };
    const { signal } = this.giveUp;
    return Promise.all(this.notebook.read().map((one) => reclaim(casContext, one, signal)));
  }

  /** Crashes process `a`, and lets the supervisor release the registered election Leases of `a`. */
  async dieLeading(): Promise<boolean[]> {
    this.a.crash();
    const casContext = { api: this.#api, clock: this.#host };
    const { signal } = this.giveUp;
    return Promise.all(
      this.notebook.lastTerms().map((term) => giveUpTerm(casContext, term, signal)),
    );
  }
}
