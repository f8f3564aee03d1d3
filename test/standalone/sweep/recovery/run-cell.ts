import { Agent } from 'node:http';
import { SILENT_LOGGER } from '../../../../harness/util/silent-logger.ts';
import type * as Library from '../../../../src/index.ts';
import { ApiHandler } from '../../../../src/testing/api-server/handler.ts';
import { systemClock } from '../../../../src/kube/system-clock.ts';
import { FaultyServer } from '../server.ts';
import type { Score } from '../verdict.ts';
import { installVirtualGlobals } from '../virtual-globals.ts';
import type { RecoveryCell } from './cells.ts';
import { INCIDENTS } from './faults.ts';
import { PROGRAMS } from './programs.ts';

const CLIENTS = 4;
/** The starts are spread over a renewal interval. */
const START_GAP_MS = 5_000 / CLIENTS;
const AFTERMATH_MS = 70_000;

export async function runRecoveryCell(
  { connect, untilAborted }: Pick<typeof Library, 'connect' | 'untilAborted'>,
  cell: RecoveryCell,
  seed: number,
): Promise<Score> {
  const time = installVirtualGlobals(seed);
  // Jobs go by the clock of the server, so that clock must run.
  const handler = new ApiHandler({ clock: systemClock(), random: Math.random, tokenKey: 'key' });
  const server = new FaultyServer(seed, handler);
  Object.assign(Agent.prototype, { createConnection: () => server.accept() });
  const incident = INCIDENTS[cell.incident](cell, seed);
  server.degrade(5, incident);
  const endsAt = time.now + incident.endsAtMs;
  const score = { successes: 0, lostHolds: 0 };
  for (let index = 0; index < (cell.program === '20-terms' ? 1 : CLIENTS); index += 1) {
    const client = await connect({ ttl: cell.ttl, logger: SILENT_LOGGER });
    const name = `client-${index}`;
    const endsInMs = endsAt - time.now;
    void PROGRAMS[cell.program]({ ...cell, client, untilAborted, name, endsInMs, score });
    await time.advance(START_GAP_MS);
  }
  await time.advance(endsAt + AFTERMATH_MS - time.now);
  return score;
}
