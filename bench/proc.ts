import { readFileSync, readdirSync } from 'node:fs';

/** Returns the current or the peak resident memory of a process, in MiB. */
export function memoryOf(pid: number | undefined, which: 'VmRSS' | 'VmHWM' = 'VmRSS'): number {
  const status = readFileSync(`/proc/${String(pid)}/status`, 'utf8');
  return Number(new RegExp(`${which}:\\s+(\\d+) kB`).exec(status)?.[1]) / 1_024;
}

/** Returns the CPU time of all threads of a process in milliseconds, with a resolution of 10 ms. */
export function processorTimeOf(pid: number | undefined): number {
  const stat = readFileSync(`/proc/${String(pid)}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

/**
 * Finds the host PID of a container process on the local node. A benchmark can then kill the process from the host.
 * `kubectl exec` is not suitable: it starts another program in the container, and that program's exit would disturb the
 * measured failover.
 *
 * @param containerId - the ID that the kubelet reports
 * @param pid - the PID inside the container
 */
export function hostProcess(containerId: string, pid: number): number {
  const name = containerId.replace(/^.*:\/\//, '');
  for (const host of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
    try {
      const status = readFileSync(`/proc/${String(host)}/status`, 'utf8');
      const pids = /^NSpid:\t(.*)$/m.exec(status)?.[1]?.split('\t') ?? [];
      if (pids.length < 2 || Number(pids.at(-1)) !== pid) continue;
      if (readFileSync(`/proc/${String(host)}/cgroup`, 'utf8').includes(name)) return host;
    } catch {
      // The process has exited in the meantime.
    }
  }
  throw new Error(`container ${containerId} has no process ${String(pid)} on this machine`);
}
