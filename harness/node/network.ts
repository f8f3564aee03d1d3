import { randomBytes, randomInt } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import { runCommand } from './command.ts';

/**
 * Connects the network namespace of a process to the host's namespace with a veth pair. The pair disappears together
 * with the namespace of the process.
 *
 * @returns the IP address on the process's side
 */
export async function connectTo(pid: number): Promise<string> {
  const [ours, theirs] = freeAddresses();
  const device = `lease${randomBytes(3).toString('hex')}`;
  const here = (command: string): Promise<string> => runCommand('ip', ...command.split(' '));
  const there = (command: string): Promise<string> =>
    runCommand('nsenter', '--target', String(pid), '--net', '--', ...command.split(' '));
  await here(`link add ${device} type veth peer name eth0 netns ${String(pid)}`);
  await here(`address add ${ours}/30 dev ${device}`);
  await here(`link set ${device} up`);
  await there('ip link set lo up');
  await there(`ip address add ${theirs}/30 dev eth0`);
  await there('ip link set eth0 up');
  // Without a default route, the kernel rejects packets to Service addresses before kube-proxy can redirect them.
  await there(`ip route add default via ${ours}`);
  await there('sysctl --quiet --write net.ipv4.ip_forward=1');
  return theirs;
}

/**
 * Picks two adjacent addresses that this host does not use, so that several nodes can run at once. The addresses come
 * from the range for network benchmarks (RFC 2544).
 */
function freeAddresses(): readonly [string, string] {
  const used = Object.values(networkInterfaces()).flatMap((all) => all ?? []);
  for (;;) {
    const network = `198.18.${String(randomInt(256))}.`;
    if (used.some(({ address }) => address.startsWith(network))) continue;
    const first = 4 * randomInt(64);
    return [`${network}${String(first + 1)}`, `${network}${String(first + 2)}`];
  }
}
