import { expect, it } from 'vitest';
import { lineOf } from '../../../src/client/log.ts';
import { untilAborted, type Leasehold } from '../../../src/index.ts';
import { letGo } from '../support/let-go.ts';
import { start } from './callback-world.ts';

type Work = (hold: { readonly signal: AbortSignal }) => Promise<unknown>;
type Run = (client: Leasehold, work: Work) => Promise<unknown>;

const HOLDS: [string, string, Run][] = [
  ['election', 'end it with await resign()', (client, work) => client.election('x').run(work)],
  [
    'shard',
    'end it with await release()',
    (client, work) => client.shards('x', { count: 1 }).run(work),
  ],
  ['lock', 'a request may still run', (client, work) => client.lock('x').run(work)],
];

async function delaysOf(run: Run, work: Work) {
  const { cluster, process, client } = start();
  void run(client, work);
  await cluster.advance('10s');
  await cluster.settled(client.close());
  return process.events.filter((event) => event.type === 'handover-delayed');
}

it.each(HOLDS)(
  'the delay of a stopped %s is reported once, and ends with "%s"',
  async (kind, end, run) => {
    const events = await delaysOf(run, ({ signal }) => untilAborted(signal));
    expect(events).toMatchObject([{ kind, delayMs: 3_000 }]);
    expect(events.map((event) => lineOf(event)[1].slice(-end.length))).toEqual([end]);
  },
);

it.each(HOLDS)("no delay of a %s is reported after the work's own call", async (_, _end, run) => {
  expect(await delaysOf(run, (hold) => untilAborted(hold.signal).then(() => letGo(hold)))).toEqual(
    [],
  );
});
