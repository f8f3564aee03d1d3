/** Counts what stays in memory of finished calls, while the hold that encloses them goes on. */
import { setImmediate } from 'node:timers/promises';
import { collectGarbage } from '../../../../harness/util/collected.ts';
import type { Leasehold } from '../../../../src/index.ts';
import { inTestCluster, type Program, type Stage } from '../stage.ts';
import { startNest } from './nest.ts';
import { leadOnce } from '../../../../harness/util/lead-once.ts';

const CALLS = 1_300;

type Work = (handle: { readonly signal: AbortSignal }) => void;
/** Calls `loop` with the function that makes one call. */
type Shape = (
  client: Leasehold,
  loop: (call: (work: Work) => Promise<unknown>) => Promise<void>,
  stage: Stage,
) => Promise<unknown>;

async function startService(client: Leasehold, { build, sleep }: Stage) {
  const { Locked, LeaderOnly, currentHold } = build.nest;
  const service = await startNest(build, client, {
    leading: [LeaderOnly('leader')],
    locked: [Locked('x')],
  });
  await sleep(100);
  return {
    ...service,
    leading: service.leading.bind(service),
    locked: (work: Work) => service.locked(() => work(currentHold())),
  };
}

const SHAPES: Record<string, Shape> = {
  'lock.run in election.run': (client, loop) =>
    leadOnce(client.election('leader'), () => loop((work) => client.lock('x').run(work))),
  'a reentrant lock.run': (client, loop) =>
    client.lock('x').run(() => loop((work) => client.lock('x').run(work, { reentrant: true }))),
  async '@Locked in @LeaderOnly'(client, loop, stage) {
    const { leading, locked } = await startService(client, stage);
    await leading(() => loop(locked));
  },
};

export function* memory(): Iterable<Program> {
  for (const [name, shape] of Object.entries(SHAPES)) {
    yield inTestCluster(
      `memory: many calls of ${name} that leave an abort listener`,
      async (stage) => {
        const requests: WeakRef<object>[] = [];
        const work: Work = ({ signal }) => {
          const request = { isCanceled: false };
          requests.push(new WeakRef(request));
          signal.addEventListener('abort', () => (request.isCanceled = true));
        };
        const loop: Parameters<Shape>[1] = async (call) => {
          for (let count = 0; count < CALLS; count += 1) await call(work);
          await stage.sleep(60_000);
        };
        const running = shape(stage.cluster.process('self').leasehold, loop, stage);
        await stage.cluster.advance('30s');
        // Finalizers run in a later turn, and may free further objects.
        for (let round = 0; round < 4; round += 1) {
          await setImmediate();
          collectGarbage();
        }
        const kept = requests.filter((request) => request.deref()).length;
        stage.trace.count('hundreds of finished calls stay in memory', Math.round(kept / 100));
        await stage.cluster.settled(running);
      },
    );
  }
}
