import { expect, it } from 'vitest';
import { CollectionWatch } from '../../../src/kube/informer/collection-watch.ts';
import { collectionPath } from '../../../src/kube/lease/lease-list.ts';
import { noResponse, type Failure } from '../../../src/kube/outcome.ts';
import { OperatorWorld } from '../operator/operator-world.ts';
import { MINUTE } from '../support/world/helpers.ts';

it.each([403, 410])(
  'a collection is watched again right after a restarted API server has responded with %i',
  async (status) => {
    const world = new OperatorWorld();
    const { requests, host, leasehold } = world.process('operator', '');
    const open = requests.openWatch.bind(requests);
    let failure: Failure | undefined = noResponse(new Error('connection refused'));
    const respondedAt: number[] = [];
    requests.openWatch = (...args) => {
      const injected = failure;
      if (injected?.kind !== 'unknown') {
        respondedAt.push(host.now());
        failure = undefined;
      }
      return injected ? Promise.resolve(injected) : open(...args);
    };
    const ignore = () => undefined;
    const watch = new CollectionWatch(
      { requests, clock: host, random: () => 0.5 },
      { path: collectionPath(leasehold.namespace) },
      (item) => item,
      { listed: ignore, written: ignore, deleted: ignore, interrupted: ignore },
    );
    const stop = new AbortController();
    void watch.run(stop.signal);
    await world.time.advance(MINUTE);
    failure = {
      kind: 'refused',
      status,
      reason: '',
      message: '',
      causes: [],
      retryAfter: undefined,
    };
    await world.time.advance(MINUTE);
    stop.abort();
    const [rejectedAt = 0, openedAt = Infinity] = respondedAt;
    expect(openedAt - rejectedAt).toBeLessThan(100);
  },
);
