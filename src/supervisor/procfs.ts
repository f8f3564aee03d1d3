/** Reads what `/proc` knows about processes. Each function treats a missing or unreadable file as unknown. */
import { readFileSync, readdirSync, readlinkSync } from 'node:fs';
import { constants } from 'node:os';
import { unlessThrown } from '../util/errors.ts';

/** Indexes into the fields of `/proc/PID/stat` that follow the name. */
const STAT = { threads: 17, startTime: 19 } as const;
/** Bits of the flags in `/proc/PID/fdinfo`. */
const FLAGS = { access: 0o3, closeOnExec: 0o2_000_000 } as const;

export interface LiveProcess {
  readonly id: number;
  /** In clock ticks since boot. Distinguishes the process from a later one with the same PID. */
  readonly startTime: number;
  readonly isStopped: boolean;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** The foreground process group of its terminal, or -1 without a terminal. */
  readonly foregroundGroup: number;
}

export interface Descriptor {
  readonly fd: number;
  /** A path, or a name such as `pipe:[4711]`. */
  readonly target: string;
  readonly access: 'read' | 'write';
  readonly isCloseOnExec: boolean;
}

let isOwnNamespace: boolean | undefined;
let hasHidepid: boolean | undefined;

/**
 * Whether `/proc` exists and shows our PID namespace. That of another namespace, as after `chroot /host` in a Pod, has
 * other numbers than our signals, so it proves nothing about a PID.
 */
function hasProcfs(): boolean {
  // `NSpid` has one number for each level of namespaces, so it also detects PIDs that are equal by chance.
  return (isOwnNamespace ??=
    readStat('self')?.id === process.pid && !/^NSpid:\s+\d+\s+\d/m.test(read('self/status')));
}

/**
 * Whether a process that `/proc` does not show is dead. With `hidepid`, as under systemd's `ProtectProc`, `/proc` hides
 * even our own processes if they are not dumpable, as programs with file capabilities are.
 */
export function showsAllProcesses(): boolean {
  hasHidepid ??= /^\S+ \/proc proc \S*\bhidepid=/m.test(read('self/mounts'));
  return hasProcfs() && !hasHidepid;
}

/** Returns the ids of all processes, or none without {@link hasProcfs}. */
export function processIds(): number[] {
  return hasProcfs() ? numbersIn('') : [];
}

/** Returns all live processes, or none without {@link hasProcfs}. */
export function liveProcesses(): LiveProcess[] {
  return processIds().flatMap((id) => liveProcess(id) ?? []);
}

/** Returns undefined if the process is dead, and without {@link hasProcfs}. */
export function liveProcess(id: number): LiveProcess | undefined {
  return hasProcfs() ? readStat(String(id)) : undefined;
}

/**
 * Returns this process and its parent. Their numbers may be those of another PID namespace, so compare them only with
 * each other.
 */
export function selfAndParent(): Record<'self' | 'parent', LiveProcess | undefined> {
  const self = readStat('self');
  return { self, parent: self && readStat(String(self.parent)) };
}

/** Returns the `NAME=value` entries. The result is empty if the process is gone or belongs to another user. */
export function environmentOf(id: number): string[] {
  return readMemory(id, 'environ').split('\0');
}

/** Returns the command line, beginning with the program. */
export function argumentsOf(id: number): string[] {
  return readMemory(id, 'cmdline').split('\0');
}

export function programOf(id: number): string {
  // `comm` is the name of the main thread, which Node sets to "MainThread".
  const [path = ''] = argumentsOf(id).join(' ').split(' ', 1);
  return path.slice(path.lastIndexOf('/') + 1);
}

/** Whether the process is known to ignore the signal. gVisor does not report that. */
export function ignoresSignal(id: number, signal: NodeJS.Signals): boolean {
  const [, mask = '0'] = /^SigIgn:\s*([\da-f]+)$/m.exec(read(`${id}/status`)) ?? [];
  return ((BigInt(`0x${mask}`) >> BigInt(constants.signals[signal] - 1)) & 1n) === 1n;
}

export function ownDescriptors(): Descriptor[] {
  return [...targetsOf('self')].map(([fd, target]) => {
    const [, octal = ''] = /^flags:\s*(\d+)/m.exec(read(`self/fdinfo/${fd}`)) ?? [];
    const flags = Number.parseInt(octal, 8);
    const access = (flags & FLAGS.access) === 0 ? 'read' : 'write';
    return { fd, target, access, isCloseOnExec: (flags & FLAGS.closeOnExec) !== 0 };
  });
}

/** Returns what each descriptor of a process refers to. Its number is one of {@link selfAndParent}. */
export function targetsOf(id: number | 'self'): Map<number, string> {
  const targets = new Map<number, string>();
  for (const fd of numbersIn(`${id}/fd`)) {
    const target = unlessThrown(() => readlinkSync(`/proc/${id}/fd/${fd}`));
    if (target !== undefined) targets.set(fd, target);
  }
  return targets;
}

function readStat(directory: string): LiveProcess | undefined {
  const stat = read(`${directory}/stat`);
  if (stat === '') return undefined;
  // The name in parentheses may contain spaces and parentheses.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state, parent, group, session, , foregroundGroup] = fields;
  // A zombie counts as dead, because it may remain forever in a container whose PID 1 does not reap orphans. But the
  // state is that of the main thread, which other threads can outlive.
  if (state === 'X' || (state === 'Z' && Number(fields[STAT.threads]) <= 1)) return undefined;
  return {
    id: Number.parseInt(stat),
    startTime: Number(fields[STAT.startTime]),
    isStopped: state === 'T',
    parent: Number(parent),
    group: Number(group),
    session: Number(session),
    foregroundGroup: Number(foregroundGroup),
  };
}

/** Reads a file that shows the memory of a process. After the main thread's exit, only the other threads have it. */
function readMemory(id: number, name: 'environ' | 'cmdline'): string {
  const text = read(`${id}/${name}`);
  if (text !== '') return text;
  const thread = numbersIn(`${id}/task`).find((one) => one !== id);
  return thread === undefined ? '' : read(`${id}/task/${thread}/${name}`);
}

function numbersIn(directory: string): number[] {
  try {
    return readdirSync(`/proc/${directory}`)
      .filter((name) => /^\d+$/.test(name))
      .map(Number);
  } catch {
    return [];
  }
}

function read(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8');
  } catch {
    return '';
  }
}
