import { execFile } from 'node:child_process';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findKubectl } from '../../harness/cluster/binaries.ts';
import { connect } from '../../src/index.ts';
import { build } from '../support/build.ts';
import { processorTimeOfChildren } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';

const PROGRAM = join(import.meta.dirname, '../../dist/cli/main.js');
const LOCK = 'invoices';
const ROUNDS = 20;

type CommandLine = readonly [program: string, ...args: string[]];

/** Measures the CPU time of `leasehold ls` and `describe` with one held lock, in turns with `kubectl get`. */
export async function measure(): Promise<Figure[]> {
  build();
  const kubectl = await findKubectl();
  await using testbed = await Testbed.open();
  await using home = await mkdtempDisposable(join(tmpdir(), 'leasehold-home-'));
  const { namespace } = testbed;
  const kubeconfig = testbed.cluster.kubeconfigPath;
  await using leasehold = await connect({ kubeconfig, namespace });
  await using _ = await leasehold.lock(LOCK).acquire();
  const env = { PATH: process.env.PATH, HOME: home.path, KUBECONFIG: kubeconfig };

  const cpuTimeOf = async ([program, ...args]: CommandLine): Promise<number> => {
    const before = processorTimeOfChildren();
    const { stdout } = await promisify(execFile)(program, [...args, '-n', namespace], { env });
    if (!stdout.includes(LOCK)) throw new Error(`${args.join(' ')} has not shown the lock`);
    return processorTimeOfChildren() - before;
  };
  const compare = async (name: string, own: CommandLine, peer: CommandLine): Promise<Figure> => {
    // kubectl fills its discovery cache in the first run.
    await cpuTimeOf(peer);
    let [ownMs, peerMs] = [0, 0];
    for (let round = 0; round < ROUNDS; round += 1) {
      ownMs += (await cpuTimeOf(own)) / ROUNDS;
      peerMs += (await cpuTimeOf(peer)) / ROUNDS;
    }
    return {
      name: `${name}/kubectl`,
      value: ownMs / peerMs,
      meaning: `mean CPU time: leasehold ${name} ${ownMs.toFixed(0)} ms, kubectl ${peer.slice(1).join(' ')} ${peerMs.toFixed(0)} ms`,
    };
  };
  return [
    await compare('ls', ['node', PROGRAM, 'ls'], [kubectl, 'get', 'lease']),
    await compare('describe', ['node', PROGRAM, 'describe', LOCK], [kubectl, 'get', 'lease', LOCK]),
  ];
}
