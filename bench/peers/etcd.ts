import { join } from 'node:path';
import { findEtcd } from '../../harness/cluster/binaries.ts';
import { freePort } from '../../harness/process/ports.ts';
import { PeerServer, peerDirectory } from '../../harness/databases/peer-server.ts';

/** Starts one etcd with default settings, so it syncs each write to disk. */
export async function startEtcd(): Promise<PeerServer> {
  const only = await memberConfig('only');
  return start(only, [only]);
}

/** Starts an etcd cluster with three members and default settings. */
export async function startEtcdMembers(): Promise<PeerServer[]> {
  const configs = await Promise.all(['first', 'second', 'third'].map(memberConfig));
  return Promise.all(configs.map((one) => start(one, configs)));
}

interface MemberConfig {
  readonly name: string;
  readonly directory: string;
  readonly port: number;
  readonly peerUrl: string;
}

async function memberConfig(name: string): Promise<MemberConfig> {
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  return { name, directory: await peerDirectory(), port: await freePort(), peerUrl };
}

async function start(
  { name, directory, port, peerUrl }: MemberConfig,
  all: readonly MemberConfig[],
): Promise<PeerServer> {
  const url = `http://127.0.0.1:${port}`;
  return PeerServer.start(port, directory, await findEtcd(), [
    ...[`--name=${name}`, `--data-dir=${join(directory, 'data')}`, '--log-level=warn'],
    ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
    ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
    `--initial-cluster=${all.map((one) => `${one.name}=${one.peerUrl}`).join(',')}`,
  ]);
}
