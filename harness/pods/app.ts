/**
 * The example application: what it does is told by its argument, and what it sees by lines of JSON.
 *
 *   lead   stands for election, and leads until it is told to stop
 *   hold   takes the lock that is named in the environment, and keeps it until it is lost
 *   turns  takes a lock ten times, and leads between
 *   serve  stands for an election whose leader a Service reaches, and serves on for a while when told to end
 *   load   asks the URL in the environment a hundred times a second until it is told to end
 *   share  takes a lock and runs a job that programs in other languages want too, until it is told to end
 *   orders takes hundreds of locks a second from the lock server of that name, and keeps one, until it is told to end
 */
import { createServer } from 'node:http';
import { hostname } from 'node:os';
import { connect } from 'leasehold';

const INTERVAL_MS = 10;
/** Callers of a Pod that lock at the same time, and how long each one rests between two locks. */
const CALLERS = 10;
const REST_MS = 20;
/** What a lock server does so often is told in sums. */
const FREQUENT = new Set(['acquired', 'released', 'waiting']);

function tell(event: string, more: object = {}): void {
  const { pid, ppid } = process;
  const line = { at: Date.now(), event, pid, ppid, ...more };
  process.stdout.write(
    `${JSON.stringify(line, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value))}\n`,
  );
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}

const leasehold = await connect({
  ttl: process.env.TTL ?? '15s',
  releaseOnSigterm: true,
  onEvent: ({ type, ...more }) => {
    if (!('server' in more && FREQUENT.has(type))) tell(type, more);
  },
});
// Ready, for the kubelet: a rolling update must not end the old ones before the new ones can lead.
// In a Pod this is its name.
createServer((_, response) => response.end(hostname())).listen(8080);
tell('connected');

async function lead(election = 'leader'): Promise<void> {
  // An operator that labels leaders has a rolling update replace this one last.
  await leasehold.election(election, { leaderLabel: true }).run(async ({ signal, fence }) => {
    tell('leads', { fence });
    await aborted(signal);
    tell('led', { fence });
  });
}

async function serve(): Promise<void> {
  // The endpoints move to the next leader meanwhile, on a slow machine too.
  process.once('SIGTERM', () => setTimeout(() => process.exit(0), 20_000));
  await lead('web');
}

async function load(): Promise<void> {
  const url = process.env.URL ?? '';
  const ending = new AbortController();
  process.once('SIGTERM', () => ending.abort());
  const counts = { requests: 0, failed: 0, failedTwice: 0, slowestMs: 0 };
  let answered = new Set<string>();
  const ask = async (): Promise<boolean> => {
    const askedAt = performance.now();
    try {
      const headers = { connection: 'close' };
      const answer = await fetch(url, { headers, signal: AbortSignal.timeout(10_000) });
      const pod = await answer.text();
      counts.slowestMs = Math.max(counts.slowestMs, Math.round(performance.now() - askedAt));
      if (answer.ok) answered.add(pod);
      return answer.ok;
    } catch {
      return false;
    }
  };
  const askTwice = async (): Promise<void> => {
    counts.requests += 1;
    if (await ask()) return;
    counts.failed += 1;
    // What a client is taken to do that tries again: once, after a quarter of a second.
    await new Promise((resolve) => setTimeout(resolve, 250));
    if (!(await ask())) counts.failedTwice += 1;
  };
  tell('loads');
  const telling = setInterval(() => {
    tell('answered', { by: [...answered] });
    answered = new Set();
  }, 1_000);
  const asking: Promise<void>[] = [];
  const begunAt = performance.now();
  while (!ending.signal.aborted) {
    asking.push(askTwice());
    // The pace, by the clock: whatever has become of the earlier ones, and however late this one is.
    const wait = begunAt + asking.length * INTERVAL_MS - performance.now();
    await new Promise((resolve) => setTimeout(resolve, Math.max(0, wait)));
  }
  const perSecond = Math.round((1_000 * asking.length) / (performance.now() - begunAt));
  await Promise.all(asking);
  clearInterval(telling);
  tell('loaded', { ...counts, perSecond });
  // Time for this line to be read before the container goes.
  setTimeout(() => process.exit(0), 5_000);
}

async function hold(): Promise<void> {
  const held = await leasehold.lock(process.env.LOCK ?? 'work').acquire();
  const { fence } = held;
  tell('holds', { fence });
  // The time is read first: what is valid afterwards was valid then.
  const saying = setInterval(
    () => tell('still', { at: Date.now(), fence, valid: held.valid }),
    1_000,
  );
  await aborted(held.signal);
  clearInterval(saying);
  tell('held', { fence, valid: held.valid });
}

async function turns(): Promise<void> {
  for (let turn = 0; turn < 10; turn += 1) {
    await leasehold.lock('work').run(({ fence }) => {
      tell('holds', { fence });
      tell('held', { fence });
    });
  }
  tell('done');
  await lead();
}

async function share(): Promise<void> {
  const ending = new AbortController();
  const isEnding = (): boolean => ending.signal.aborted;
  process.once('SIGTERM', () => ending.abort());
  const ticking = shareJob(ending.signal);
  while (!isEnding()) {
    try {
      await leasehold.lock('shared').run(async ({ fence }) => {
        tell('holds', { fence });
        await rest();
        tell('held', { fence });
      });
    } catch (error) {
      if (!isEnding()) tell('failed', { error: String(error) });
    }
    await rest();
  }
  await ticking;
  await leasehold.close();
  process.exit(0);
}

/** Polls like the programs in other languages, so that each of them wins some ticks. */
async function shareJob(ending: AbortSignal): Promise<void> {
  const job = leasehold.job('shared-job', { every: '2s', atMost: '30s' });
  while (!ending.aborted) {
    await job
      .tryRun(({ tick }) => tell('ran', { tick: tick.getTime() }))
      .catch((error: unknown) => tell('failed', { error: String(error) }));
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

function rest(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, REST_MS));
}

async function orders(): Promise<void> {
  const server = leasehold.server('orders');
  const ending = new AbortController();
  // The client closes itself.
  process.once('SIGTERM', () => ending.abort());
  /** Of the lock that all Pods want: the token, the beginning and the end of each hold. */
  let holds: [bigint, number, number][] = [];
  let counts = { requests: 0, failed: 0, slowestMs: 0 };
  /** When each free lock was asked for that has not been granted and given back yet. */
  const waiting = new Map<string, number>();
  const lock = async (name: string, work?: (fence: bigint) => Promise<void>): Promise<void> => {
    const askedAt = performance.now();
    if (!work) waiting.set(name, askedAt);
    try {
      await server.lock(name).run(async ({ fence }) => {
        if (!work) counts.slowestMs = Math.max(counts.slowestMs, performance.now() - askedAt);
        await work?.(fence);
      });
      counts.requests += 1;
    } catch (error) {
      if (ending.signal.aborted) return;
      counts.failed += 1;
      tell('failed', { error: String(error) });
    } finally {
      waiting.delete(name);
    }
  };
  const tellLocked = (): void => {
    const now = performance.now();
    const waitingMs = Math.max(0, ...[...waiting.values()].map((askedAt) => now - askedAt));
    tell('locked', { ...counts, waitingMs, holds });
    counts = { requests: 0, failed: 0, slowestMs: 0 };
    holds = [];
  };
  // The first one connects. It stays held: if it is lost, the client tells so.
  await server.lock(`kept ${hostname()}`).acquire();
  tell('locks');
  const telling = setInterval(tellLocked, 1_000);
  const one = async (caller: number): Promise<void> => {
    for (let order = 0; !ending.signal.aborted; order += 1) {
      await lock(`${hostname()} ${String(caller)} ${String(order % 100)}`);
      await rest();
    }
  };
  const shared = async (): Promise<void> => {
    while (!ending.signal.aborted) {
      await lock('shared', async (fence) => {
        const from = Date.now();
        await rest();
        holds.push([fence, from, Date.now()]);
      });
    }
  };
  await Promise.all([shared(), ...Array.from({ length: CALLERS }, (_, caller) => one(caller))]);
  clearInterval(telling);
  tellLocked();
  await leasehold.close();
  process.exit(0);
}

const work = { lead, hold, turns, serve, load, share, orders }[process.argv[2] ?? ''];
if (!work) throw new Error('say what to do: lead, hold, turns, serve, load, share or orders');
await work();
// The server goes on, whatever has become of the work: a container that ends would be started again.
