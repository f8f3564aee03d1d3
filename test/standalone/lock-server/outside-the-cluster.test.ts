import { describe, expect, it } from 'vitest';
import { serveIfReachable } from '../../../src/cli/commands/server/reachability.ts';
import { untilAborted } from '../../../src/util/abort.ts';
import type { StatusEntry } from '../../../src/index.ts';
import type { ChannelListener, Endpoint } from '../../../src/lock-server/server/network.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';

function server(address: string, pod: string | null, remainingSeconds = 5): StatusEntry {
  return {
    process: 'a',
    session: 'a-1',
    since: null,
    mode: 'shared',
    permits: null,
    fence: null,
    pod,
    remainingSeconds,
    metadata: { address, key: 'k' },
  };
}

/**
 * Starts a lock server outside the cluster. `servers` are the other lock servers of the same service. The new server
 * can connect only to the addresses in `reachable`.
 */
function startOutsideCluster(servers: StatusEntry[], ...reachable: string[]) {
  const time = new VirtualTime();
  const dial = ({ address }: Endpoint, listener: ChannelListener) => {
    queueMicrotask(() => {
      if (reachable.includes(address)) listener.opened?.();
      else listener.closed('no response');
    });
    const ignore = (): void => undefined;
    return {
      write: ignore,
      pause: ignore,
      resume: ignore,
      end: ignore,
      destroy: ignore,
      backlog: 0,
    };
  };
  const place = {
    name: 'orders',
    namespace: 'shop',
    clock: new VirtualHost(time),
    network: { dial },
    servers: () => Promise.resolve(servers),
  };
  const end = new AbortController();
  const seen = { began: false, ended: false };
  const over = serveIfReachable(place, end.signal, async (signal) => {
    seen.began = true;
    await untilAborted(signal);
    seen.ended = true;
  }).then(
    () => 'in order',
    (error: unknown) => error,
  );
  return { time, seen, over, end };
}

describe('a lock server outside of the cluster', () => {
  it('does not start if all lock servers in Pods are unreachable', async () => {
    const { time, seen, over } = startOutsideCluster([server('10.0.0.7:7118', 'orders-1')]);
    const error = await time.settled(over);
    expect(error).toMatchObject({ code: 'SERVER_UNREACHABLE' });
    expect(String(error)).toMatch(
      /10\.0\.0\.7:7118: no response.*kubectl scale deployment -n shop/,
    );
    expect(seen.began).toBe(false);
  });

  it('stops when an unreachable lock server starts in a Pod', async () => {
    const servers: StatusEntry[] = [];
    const { time, seen, over } = startOutsideCluster(servers);
    await time.advance(60_000);
    expect(seen).toEqual({ began: true, ended: false });
    servers.push(server('10.0.0.7:7118', 'orders-1'));
    expect(await time.settled(over)).toMatchObject({ code: 'SERVER_UNREACHABLE' });
    expect(seen.ended).toBe(true);
  });

  it.each([
    ['the other servers also run outside of the cluster', [server('10.0.0.7:7118', null)], []],
    ['one Pod can be reached', [server('a:1', 'a'), server('b:1', 'b')], ['b:1']],
    ['the Pods have died', [server('a:1', 'a', -1)], []],
  ])('keeps running if %s', async (_, servers, reachable) => {
    const { time, seen, over, end } = startOutsideCluster(servers, ...reachable);
    await time.advance(60_000);
    expect(seen).toEqual({ began: true, ended: false });
    end.abort();
    expect(await time.settled(over)).toBe('in order');
  });
});
