import { readFileSync, readdirSync } from 'node:fs';

/**
 * Finds the host PID of a container process on the local node. The process can then be killed from the host.
 * `kubectl exec` needs the API server. It also starts another program in the container, whose exit would disturb a
 * measured failover.
 *
 * @param containerId - the ID that the kubelet reports
 * @param pid - the PID inside the container
 */
export function hostProcess(containerId: string, pid: number): number {
  const name = containerId.replace(/^.*:\/\//, '');
  for (const host of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
    try {
      const status = readFileSync(`/proc/${host}/status`, 'utf8');
      const pids = /^NSpid:\t(.*)$/m.exec(status)?.[1]?.split('\t') ?? [];
      if (pids.length < 2 || Number(pids.at(-1)) !== pid) continue;
      if (readFileSync(`/proc/${host}/cgroup`, 'utf8').includes(name)) return host;
    } catch {
      // The process has exited in the meantime.
    }
  }
  throw new Error(`container ${containerId} has no process ${pid} on this machine`);
}
