import { readFileSync } from 'node:fs';

/** Returns the current or the peak resident memory of a process, in MiB. */
export function memoryOf(pid: number | undefined, which: 'VmRSS' | 'VmHWM' = 'VmRSS'): number {
  const status = readFileSync(`/proc/${String(pid)}/status`, 'utf8');
  return Number(new RegExp(`${which}:\\s+(\\d+) kB`).exec(status)?.[1]) / 1_024;
}

/** Returns the CPU time of all threads of a process in milliseconds, with a resolution of 10 ms. */
export function processorTimeOf(pid: number | undefined): number {
  const fields = statOf(pid);
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

/** Returns the same for all children of this process that have exited. */
export function processorTimeOfChildren(): number {
  const fields = statOf(process.pid);
  return (Number(fields[13]) + Number(fields[14])) * 10;
}

/** The fields of `/proc/PID/stat` that follow the program's name. */
function statOf(pid: number | undefined): string[] {
  const stat = readFileSync(`/proc/${String(pid)}/stat`, 'utf8');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/** Returns the bytes that a process has read from its sockets, pipes and files. */
export function bytesReadBy(pid: number): number {
  return Number(/^rchar: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}
