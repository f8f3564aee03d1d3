import type { Cluster } from '../../../harness/cluster/server.ts';
import { limitCpu } from './cpu-limit.ts';

/** Each fault lasts while `during` runs. */
export const FAULTS = {
  async stall({ apiServers: [server] }, during) {
    server.signal('SIGSTOP');
    await during();
    server.signal('SIGCONT');
  },
  async etcd({ apiServers: [server], etcd }, during, cores) {
    using _limit = limitCpu(server, cores);
    etcd.signal('SIGSTOP');
    await during();
    etcd.signal('SIGCONT');
  },
  /** The server has no CPU limit until it is ready. Otherwise the figures would mostly show the cost of its startup. */
  async restart({ apiServers: [server] }, during) {
    await server.end();
    await during();
    await server.start();
  },
} satisfies Record<
  string,
  (cluster: Cluster, during: () => Promise<void>, cores: number) => Promise<void>
>;

export type Fault = keyof typeof FAULTS;
