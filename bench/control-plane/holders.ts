import { setTimeout as sleep } from 'node:timers/promises';
import { startElector } from '../../harness/cluster/elector.ts';
import { connect, untilAborted } from '../../src/index.ts';

/** A healthy process without a rival. It has default settings, and requests its lock again after a loss. */
export interface Holder extends AsyncDisposable {
  isWorking(): boolean;
  /** How often it has acquired its lock or become the leader. */
  starts(): number;
}

interface Target {
  readonly kubeconfigPath: string;
  readonly namespace: string;
  readonly name: string;
}

interface Hold {
  readonly valid: boolean;
  readonly signal: AbortSignal;
}

const START = {
  election: (target: Target) => startLeasehold(target, 'election'),
  lock: (target: Target) => startLeasehold(target, 'lock'),
  clientGo: (target: Target) => startClientGo(target, {}),
  controllerRuntime: (target: Target) =>
    startClientGo(target, { requestTimeoutMilliseconds: 5_000 }),
};

export type Kind = keyof typeof START;
export const KINDS = Object.keys(START) as Kind[];

/** The longest renewal interval of all kinds. */
const RENEWAL_INTERVAL_MS = 5_000;

/** Holders of each kind, each with a lock of its own. */
export class Holders implements AsyncDisposable {
  readonly #all: { readonly kind: Kind; readonly holder: Holder }[] = [];

  /** Spreads the starts over a renewal interval, so that a fault meets the holders at every moment of it. */
  async start(target: Omit<Target, 'name'>, count: number): Promise<void> {
    const indexes = Array.from({ length: count }, (_, index) => index);
    const starts = KINDS.flatMap((kind) =>
      indexes.map(async (index) => {
        await sleep((index * RENEWAL_INTERVAL_MS) / count);
        const name = `${kind.toLowerCase()}-${index}`;
        this.#all.push({ kind, holder: await START[kind]({ ...target, name }) });
      }),
    );
    await Promise.all(starts);
  }

  of(kind: Kind): Holder[] {
    return this.#all.filter((one) => one.kind === kind).map(({ holder }) => holder);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map(async ({ holder }) => holder[Symbol.asyncDispose]()));
  }
}

async function startLeasehold(target: Target, primitive: 'election' | 'lock'): Promise<Holder> {
  const { kubeconfigPath: kubeconfig, namespace, name } = target;
  const leasehold = await connect({ kubeconfig, namespace });
  const stop = new AbortController();
  const holds: Hold[] = [];
  const work = async (hold: Hold): Promise<void> => {
    holds.push(hold);
    await Promise.race([untilAborted(hold.signal), untilAborted(stop.signal)]);
  };
  const lock = primitive === 'lock' ? leasehold.lock(name) : leasehold.election(name);
  const running = (async () => {
    // An error shows in the figures as time without work.
    while (!stop.signal.aborted)
      await lock.run(work, { signal: stop.signal }).catch(() => sleep(100));
  })();
  return {
    isWorking: () => holds.at(-1)?.valid ?? false,
    starts: () => holds.length,
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
      await leasehold.close();
    },
  };
}

async function startClientGo(
  target: Target,
  options: { readonly requestTimeoutMilliseconds?: number },
): Promise<Holder> {
  const elector = await startElector({ ...target, ...options, identity: 'sole' });
  const changes = (): string[] =>
    elector.events.map(({ type }) => type).filter((type) => type !== 'new-leader');
  return {
    isWorking: () => changes().at(-1) === 'started-leading',
    starts: () => changes().filter((type) => type === 'started-leading').length,
    [Symbol.asyncDispose]: () => elector.kill(),
  };
}
