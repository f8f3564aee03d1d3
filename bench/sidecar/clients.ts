import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Driver } from '../../harness/clients/driver.ts';
import { buildDriver, selectedLanguages } from '../../harness/clients/languages.ts';
import { Servers } from '../lock-server/servers.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import { median } from '../../harness/util/statistics.ts';
import { Sidecar } from './sidecar.ts';

const SERVICE = 'sidecar';
const ROUNDS = 30;
/** These rounds are not counted, because the JITs of Node and Java still compile. */
const WARM_UP_ROUNDS = 30;
const JAVA_CALLERS = 50;

/**
 * The two backends in which the sidecar can store a lock. The lock server is the faster backend, so it shows a client
 * library's overhead most clearly. That ratio depends on the processor, so it has no limit.
 */
const BACKENDS = [
  {
    name: 'server',
    path: `/servers/${SERVICE}`,
    what: 'on a lock server',
    cycles: 200,
    atMost: undefined,
  },
  { name: 'lease', path: '', what: 'in a Lease', cycles: 10, atMost: 1.25 },
] as const;

/**
 * Measures the time to acquire and release an uncontended lock with each client library. The baseline sends the same
 * two requests with the language's standard HTTP client.
 */
export async function measureClients(testbed: Testbed): Promise<Figure[]> {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'leasehold-drivers-'));
  await using _ = await Servers.start(testbed, SERVICE, 1);
  await using sidecar = await Sidecar.start(testbed);
  const figures: Figure[] = [];
  for (const language of selectedLanguages()) {
    const program = await buildDriver(language, directory.path);
    for (const { name, path, what, cycles, atMost } of BACKENDS) {
      await using driver = new Driver(program, ['bench'], { DRIVER_URL: sidecar.url + path });
      const { client, http } = await compare(driver, cycles);
      figures.push({
        name: `${language}/${name}`,
        value: client / http,
        atMost,
        meaning: `a free lock ${what}: the client ${client.toFixed(2)} ms, two plain requests ${http.toFixed(2)} ms`,
      });
    }
    if (language === 'java') {
      figures.push(await javaThreads(program, `${sidecar.url}/servers/${SERVICE}`));
    }
  }
  return figures;
}

/** Virtual threads are cheap only if the client starts no platform thread for each of them. */
async function javaThreads(program: string, url: string): Promise<Figure> {
  await using driver = new Driver(program, ['bench'], { DRIVER_URL: url });
  // The first lock starts the threads that the client needs for any number of callers.
  await driver.ok('threads', { name: 'threads', n: 1 });
  const { threads } = await driver.ok('threads', { name: 'threads', n: JAVA_CALLERS });
  return {
    name: 'java/threads',
    value: Number(threads),
    atMost: 10,
    meaning: `further platform threads for ${JAVA_CALLERS} virtual threads with short holds`,
  };
}

/**
 * Returns the median milliseconds to acquire and release a lock, with the client library and with plain HTTP. The two
 * variants alternate, so that both run under the same load.
 */
async function compare(driver: Driver, cycles: number): Promise<{ client: number; http: number }> {
  const times = { client: [] as number[], http: [] as number[] };
  const ways = ['client', 'http'] as const;
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round += 1) {
    for (const via of round % 2 === 0 ? ways : ways.toReversed()) {
      const { nanos } = await driver.ok('bench', { via, name: 'cycle', n: cycles });
      if (round >= 0) times[via].push(Number(nanos) / 1e6 / cycles);
    }
  }
  return { client: median(times.client), http: median(times.http) };
}
