import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createServingCertificate, type KeyPair } from '../cluster/certificates.ts';
import { SupervisedProcess } from '../process/process.ts';
import type { NodeCluster } from './node.ts';
import { findProgram, missingPackages } from './packages.ts';

const START_TIMEOUT_MS = 30_000;

export interface Registry extends AsyncDisposable {
  /** HOST:PORT, which the host and all nodes can reach. */
  readonly address: string;
}

/** Starts a registry of images and charts, with TLS, on the address of a cluster's control plane. */
export async function startRegistry(
  { network, directory: parent }: Pick<NodeCluster, 'network' | 'directory'>,
  authority: KeyPair,
  port = 5000,
): Promise<Registry> {
  const program = await findProgram('docker-registry');
  if (program === undefined) throw missingPackages(['docker-registry']);
  const directory = join(parent, 'registry');
  await mkdir(directory);
  const address = `${network.address}:${port}`;
  const { certificate, key } = await createServingCertificate(authority, [network.address]);
  const tls = { certificate: join(directory, 'tls.crt'), key: join(directory, 'tls.key') };
  await writeFile(tls.certificate, certificate);
  await writeFile(tls.key, key);
  const configuration = join(directory, 'config.json');
  const storage = { filesystem: { rootdirectory: join(directory, 'data') } };
  const http = { addr: address, tls };
  await writeFile(configuration, JSON.stringify({ version: '0.1', storage, http }));

  const [command, ...args] = [...network.prefix, program, 'serve', configuration];
  const logPath = join(directory, 'registry.log');
  const registry = await SupervisedProcess.start({
    command,
    arguments: args,
    logPath,
  });
  const isListening = async (): Promise<boolean> =>
    (await readFile(logPath, 'utf8')).includes('listening on');
  await registry.waitUntil(isListening, START_TIMEOUT_MS);
  return { address, [Symbol.asyncDispose]: () => registry.end() };
}
