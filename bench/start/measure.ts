import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { build } from '../support/build.ts';
import { MAX_SLOWDOWN, newestRelease } from '../support/newest-release.ts';
import { preloadArguments, strippedArguments } from '../support/strip-types.ts';
import { memoryOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import { median } from '../../harness/util/statistics.ts';
import { ROOT } from '../../harness/util/root.ts';

const run = promisify(execFile);
const entry = pathToFileURL(join(ROOT, 'dist/index.js')).href;
const runs = 25;
const processes = 5;
const heldLocks = 1_000;
/** Time for a process to finish its startup work before its memory is measured. */
const settleMilliseconds = 3_000;
/** How long to wait until the process has discarded all state of a released lock. */
const lingerMilliseconds = 7_000;

/** Measures the load time, memory and connections that the built package adds to a process. */
export async function measure(): Promise<Figure[]> {
  build();
  const release = await newestRelease();
  await using testbed = await Testbed.open();
  const environment = await testbed.podEnvironment();
  const memories: Memory[] = [];
  for (let count = 0; count < processes; count += 1) memories.push(await memory(environment));
  const bare = median(memories.map((one) => one.bare));
  const idle = median(memories.map((one) => one.idle));
  const figures: Figure[] = [
    {
      name: 'addedMiB',
      value: median(memories.map((one) => one.idle - one.bare)),
      atMost: 26,
      meaning: `resident: a session and an election (${idle.toFixed(1)}) over bare Node (${bare.toFixed(1)})`,
    },
    {
      name: 'heldMiB',
      value: median(memories.map((one) => one.again - one.released)),
      atMost: 20,
      meaning: `resident: ${heldLocks} held locks over the client that has taken and released as many`,
    },
    {
      name: 'firstHeldMiB',
      value: median(memories.map((one) => one.holding - one.idle)),
      meaning: `resident: the first ${heldLocks} locks over the idle client, including compiled code and heap growth`,
    },
    {
      name: 'connections',
      value: Math.max(...memories.map((one) => one.connections)),
      atMost: 40,
      meaning: `with ${heldLocks} held locks`,
    },
    ratio(
      'import',
      await compared(importing('leasehold'), importing('pino')),
      "CPU time of import 'leasehold' over import 'pino'",
    ),
    ratio(
      'import/released',
      await compared(importing('leasehold'), importing('leasehold', release.directory)),
      `CPU time of import 'leasehold' over that of ${release.version}`,
      MAX_SLOWDOWN,
    ),
    ratio(
      'help',
      await compared(helpOf(ROOT), starting('--eval', '0')),
      'leasehold --help over node -e 0',
    ),
    ratio(
      'help/released',
      await compared(helpOf(ROOT), helpOf(release.directory)),
      `leasehold --help over that of ${release.version}`,
      MAX_SLOWDOWN,
    ),
  ];
  return figures;
}

interface Memory {
  readonly bare: number;
  readonly idle: number;
  /** Resident memory in MiB while the client holds its first batch of locks. */
  readonly holding: number;
  /** Resident memory in MiB after the client has released that batch. */
  readonly released: number;
  /** Resident memory in MiB while the client holds the same locks a second time. */
  readonly again: number;
  readonly connections: number;
}

async function memory(environment: Record<string, string>): Promise<Memory> {
  // The baseline process also loads pod-preload.ts, so that its memory is not attributed to the library.
  const idle = ['--input-type=module', '--eval', 'setInterval(() => {}, 1000)'];
  const bare = spawn('node', [...preloadArguments(), ...idle], { cwd: ROOT });
  const client = spawn(
    'node',
    [...preloadArguments(), ...strippedArguments('start/idle-client.ts')],
    {
      cwd: ROOT,
      env: { ...environment, LEASEHOLD_BUILD: entry, HELD_LOCKS: String(heldLocks) },
      stdio: ['pipe', 'pipe', 'inherit'],
    },
  );
  const exited = once(client, 'exit');
  try {
    await untilPrinted(client, 'idle');
    await sleep(settleMilliseconds);
    const idle = memoryOf(client.pid);
    const bareResident = memoryOf(bare.pid);
    client.stdin.write('hold\n');
    await untilPrinted(client, 'holding');
    await sleep(settleMilliseconds);
    const holding = memoryOf(client.pid);
    client.stdin.write('release\n');
    await untilPrinted(client, 'released');
    await sleep(lingerMilliseconds);
    const released = memoryOf(client.pid);
    client.stdin.write('hold\n');
    await untilPrinted(client, 'again');
    await sleep(settleMilliseconds);
    const again = memoryOf(client.pid);
    return { bare: bareResident, idle, holding, released, again, connections: sockets(client) };
  } finally {
    bare.kill();
    client.stdin.end('close\n');
    await exited;
  }
}

async function untilPrinted(child: ChildProcess, word: string): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    child.stdout?.on('data', (text: Buffer) => {
      if (text.toString().includes(word)) resolve();
    });
    child.once('exit', () => {
      reject(new Error('the client has ended'));
    });
  });
}

/** Established TCP connections of the process. */
function sockets({ pid }: ChildProcess): number {
  const process = `/proc/${String(pid)}`;
  const own = new Set(
    readdirSync(`${process}/fd`).map((fd) => /\d+/.exec(readLink(`${process}/fd/${fd}`))?.[0]),
  );
  const established = '01';
  const lines = readFileSync(`${process}/net/tcp`, 'utf8').split('\n').slice(1);
  return lines.filter((line) => {
    const fields = line.trim().split(/\s+/);
    return fields[3] === established && own.has(fields[9]);
  }).length;
}

/** Returns a file descriptor's target, such as `socket:[4711]`, or an empty string if it was just closed. */
function readLink(file: string): string {
  try {
    return readlinkSync(file);
  } catch {
    return '';
  }
}

type Timed = () => Promise<number>;

/**
 * Returns the median milliseconds of `ours` and of `theirs`. The two functions run alternately, so that both run under
 * the same load.
 */
async function compared(ours: Timed, theirs: Timed): Promise<readonly [number, number]> {
  const times: (readonly [number, number])[] = [];
  for (let count = 0; count < runs; count += 1) times.push([await ours(), await theirs()]);
  return [median(times.map(([own]) => own)), median(times.map(([, other]) => other))];
}

function ratio(
  name: string,
  [ours, theirs]: readonly [number, number],
  meaning: string,
  atMost?: number,
): Figure {
  const milliseconds = `${ours.toFixed(0)} and ${theirs.toFixed(0)} ms`;
  return { name, value: ours / theirs, atMost, meaning: `${meaning}: ${milliseconds}` };
}

/** Measures the CPU time of an import in a new process. `leasehold` resolves to the package in `cwd`. */
function importing(module: string, cwd = ROOT): Timed {
  const program = `const start = process.cpuUsage();
    await import('${module}');
    const { user, system } = process.cpuUsage(start);
    console.log((user + system) / 1000)`;
  return async () => {
    const { stdout } = await run('node', ['--input-type=module', '--eval', program], { cwd });
    return Number(stdout);
  };
}

function helpOf(directory: string): Timed {
  return starting(join(directory, 'dist/cli/main.js'), '--help');
}

function starting(...args: readonly string[]): Timed {
  return async () => {
    const start = performance.now();
    await run('node', args);
    return performance.now() - start;
  };
}
