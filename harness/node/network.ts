import { randomBytes, randomInt } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import type { ClusterNetwork } from '../cluster/api-server.ts';
import { runCommand } from './command.ts';

/** The addresses of all Pods. Each node has a /24 of them. */
export const CLUSTER_CIDR = '10.244.0.0/16';

/**
 * Connects the control plane's network namespace to the host with a veth pair, and makes it the router of the nodes.
 * The router forwards nothing to the host. The pair disappears together with the namespace.
 *
 * @param pid - a process in the namespace
 * @returns the IP address of the control plane
 */
export async function connectRouter(pid: number): Promise<string> {
  const [host, router] = freeAddresses();
  await connect([], `lease${randomBytes(3).toString('hex')}`, host, pid, router);
  await runIn(namespaceOf(pid), [
    // Packets to a node that is powered off must vanish without an ICMP error.
    'ip route add blackhole default',
    'nft add table inet router',
    'nft add set inet router cut { type ifname ; }',
    'nft add chain inet router arriving { type filter hook prerouting priority 0 ; }',
    'nft add rule inet router arriving iifname @cut drop',
    'nft add chain inet router leaving { type filter hook postrouting priority 0 ; }',
    'nft add rule inet router leaving oifname @cut drop',
    `nft add rule inet router leaving oifname eth0 ip saddr != ${router} drop`,
  ]);
  return router;
}

/** Refuses connections to a port of the control plane until the result is disposed of. Only the host still reaches it. */
export async function refuseConnections(
  { address, prefix }: ClusterNetwork,
  port: number,
): Promise<AsyncDisposable> {
  await runIn(prefix, [
    'nft add table inet refusal',
    'nft add chain inet refusal arriving { type filter hook input priority 0 ; }',
    `nft add rule inet refusal arriving iifname != eth0 ip daddr ${address} tcp dport ${port} reject with tcp reset`,
  ]);
  return { [Symbol.asyncDispose]: () => runIn(prefix, ['nft delete table inet refusal']) };
}

/** A node's only network link, which leads to the router. */
export class Uplink {
  readonly podCidr: string;
  readonly #router: readonly string[];
  readonly #device: string;
  readonly #subnet: string;

  /**
   * @param router - the command prefix that enters the router's network namespace
   * @param index - the number of the node in its cluster
   */
  constructor(router: readonly string[], index: number) {
    this.podCidr = `10.244.${index}.0/24`;
    this.#router = router;
    this.#device = `node${index}`;
    this.#subnet = `198.19.${index}`;
  }

  /** Connects the network namespace of a process, and returns the node's IP address. */
  async connect(pid: number): Promise<string> {
    const [gateway, address] = [`${this.#subnet}.1`, `${this.#subnet}.2`];
    await connect(this.#router, this.#device, gateway, pid, address);
    await runIn(namespaceOf(pid), [`ip route add default via ${gateway}`]);
    await runIn(this.#router, [`ip route add ${this.podCidr} via ${address}`]);
    return address;
  }

  /** Silently drops all packets in both directions. */
  async cut(): Promise<void> {
    await runIn(this.#router, [`nft add element inet router cut { ${this.#device} }`]);
  }

  async restore(): Promise<void> {
    await runIn(this.#router, [`nft delete element inet router cut { ${this.#device} }`]);
  }
}

/** Creates a veth pair from `device` in the namespace `outer` to eth0 in the namespace of a process. */
async function connect(
  outer: readonly string[],
  device: string,
  outerAddress: string,
  pid: number,
  address: string,
): Promise<void> {
  await runIn(outer, [
    `ip link add ${device} type veth peer name eth0 netns ${pid}`,
    `ip address add ${outerAddress}/30 dev ${device}`,
    `ip link set ${device} up`,
  ]);
  await runIn(namespaceOf(pid), [
    'ip link set lo up',
    `ip address add ${address}/30 dev eth0`,
    'ip link set eth0 up',
    'sysctl --quiet --write net.ipv4.ip_forward=1',
  ]);
}

function namespaceOf(pid: number): readonly string[] {
  return ['nsenter', '--target', String(pid), '--net', '--'];
}

async function runIn(prefix: readonly string[], commands: readonly string[]): Promise<void> {
  for (const command of commands) {
    const [program = '', ...args] = [...prefix, ...command.split(' ')];
    await runCommand(program, ...args);
  }
}

/**
 * Picks two adjacent addresses that this host does not use, so that several clusters can run at once. The addresses come
 * from the range for network benchmarks (RFC 2544).
 */
function freeAddresses(): readonly [string, string] {
  const used = Object.values(networkInterfaces()).flatMap((all) => all ?? []);
  for (;;) {
    const network = `198.18.${randomInt(256)}.`;
    if (used.some(({ address }) => address.startsWith(network))) continue;
    const first = 4 * randomInt(64);
    return [`${network}${first + 1}`, `${network}${first + 2}`];
  }
}
