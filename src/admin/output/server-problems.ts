import type { Reach } from '../../lock-server/client/service.ts';

/** Describes why servers are unreachable. Groups servers with the same error, because the message may be long. */
export function serverTroubles(servers: Reach['servers']): string[] {
  const byTrouble = Map.groupBy(servers, ({ trouble = '' }) => trouble);
  return [...byTrouble].map(
    ([trouble, all]) => `${all.map(({ address }) => address).join(', ')}: ${trouble}`,
  );
}
