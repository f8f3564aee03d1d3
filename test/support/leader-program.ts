import { writeFile } from 'node:fs/promises';
import { LONG_TTL } from '../../harness/util/durations.ts';

const LIBRARY = new URL('../../src/index.ts', import.meta.url).href;

/** Saves a program that imports `leasehold`, and returns its path. */
export async function saveProgram(path: string, code: string): Promise<string> {
  await writeFile(path, code.replaceAll("from 'leasehold'", `from '${LIBRARY}'`));
  return path;
}

/** Returns the code of a leader that prints its PID when it starts to drain, and finishes at SIGUSR2. */
export function drainingLeader(election: string, { setUp = '', work = '' } = {}): string {
  return `
    import { connect, untilAborted } from 'leasehold';
    const drained = new Promise((resolve) => process.on('SIGUSR2', resolve));
    const leasehold = await connect({ releaseOnSignals: true });
    ${setUp}
    await leasehold.election('${election}', { ttl: '${LONG_TTL}' }).run(async ({ signal }) => {
      console.log('leading');
      ${work}
      await untilAborted(signal);
      console.log('draining in ' + process.pid);
      await drained;
    });`;
}

export const DRAINING = /draining in (\d+)\n/;
