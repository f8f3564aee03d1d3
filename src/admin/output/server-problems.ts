import type { Reachability } from '../../lock-server/client/service.ts';

/** Describes why servers are unreachable. Groups servers with the same error, because the message may be long. */
export function describeUnreachable(servers: Reachability['servers']): string[] {
  const byError = Map.groupBy(servers, ({ trouble = '' }) => trouble);
  return [...byError].map(
    ([trouble, all]) => `${all.map(({ address }) => address).join(', ')}: ${trouble}`,
  );
}
