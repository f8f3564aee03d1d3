import { seeded } from '../../../harness/util/random.ts';
import type { LeaseholdEvent } from '../../../src/index.ts';
import type { TestCluster, TestProcess } from '../../../src/testing/index.ts';
import { pause, type Clock, type Random } from '../../../src/util/clock.ts';
import type { Build } from './build.ts';
import type { Facts } from './facts.ts';
import { Trace } from './trace.ts';

export interface Program {
  /** Has the form `SUBJECT: SCENARIO`. The report counts programs by their subject. */
  readonly name: string;
  run(build: Build, seed: number): Promise<Facts>;
}

/** A `TestCluster` of one build. The trace receives the events and requests of all its processes. */
export interface Stage {
  readonly build: Build;
  readonly cluster: TestCluster;
  readonly trace: Trace;
  /** No fault stops this clock. */
  readonly clock: Clock;
  readonly sleep: (ms: number) => Promise<void>;
  /** Gives the same numbers on both builds, because only the program draws from it. */
  readonly random: Random;
}

export function inTestCluster(name: string, play: (stage: Stage) => Promise<void>): Program {
  return {
    name,
    async run(build, seed) {
      await using cluster = new build.testing.TestCluster();
      const { clock } = cluster.process('clock').leasehold;
      const trace = new Trace(() => clock.now());
      traceProcesses(cluster, trace);
      await play({
        build,
        cluster,
        trace,
        clock,
        sleep: (ms) => pause(clock, ms),
        random: seeded(seed),
      });
      return { ...trace.facts };
    },
  };
}

/** Replaces the random and the serial parts of a name. */
export function genericName(name: string): string {
  return name.replace(/[0-9a-f]{8,}/g, 'ID').replace(/\d+/g, 'N');
}

export function noteEvent(trace: Trace, process: string, event: LeaseholdEvent): void {
  const outcome = 'outcome' in event ? ` (${event.outcome})` : '';
  trace.note(`${process} emits ${event.type}${outcome}`);
}

function traceProcesses(cluster: TestCluster, trace: Trace): void {
  const { handler } = cluster;
  const users = new Map<string, string>();
  const start = cluster.process.bind(cluster);
  cluster.process = (name, options): TestProcess => {
    const user = genericName(name);
    users.set(`Bearer ${handler.tokens.ofUser(name)}`, user);
    return start(name, { ...options, onEvent: (event) => noteEvent(trace, user, event) });
  };
  const handle = handler.handle.bind(handler);
  handler.handle = (request) => {
    const user = users.get(String(request.headers.authorization));
    if (user) trace.count(`${user} sends ${requestText(request)}`);
    return handle(request);
  };
}

/** Returns a text such as `watch invoices`, with the verb and the name that a Role has to allow. */
function requestText({
  method,
  url,
  body,
}: Parameters<TestCluster['handler']['handle']>[0]): string {
  const { pathname, searchParams } = new URL(url, 'https://api-server');
  const created = method === 'POST' && /"name":"([^"]*)"/.exec(String(body))?.[1];
  const selector = searchParams.get('fieldSelector')?.replace('metadata.name=', '');
  const name = typeof created === 'string' ? created : (selector ?? pathname.split('/').at(-1));
  return `${searchParams.has('watch') ? 'WATCH' : method} ${genericName(name ?? '')}`;
}
