import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { V1Deployment } from '@kubernetes/client-node';
import { podOf } from '../../../harness/cluster/application.ts';
import { findKubernetesProgram } from '../../../harness/cluster/binaries.ts';
import { Guarded } from '../../../harness/cluster/guarded.ts';
import { LEASE_POLICY, PolicyDenials } from '../../../harness/cluster/policy-denials.ts';
import { startCluster, type Cluster } from '../../../harness/cluster/server.ts';
import { chart, runHelm } from '../../../harness/helm/helm.ts';
import { SupervisedProcess } from '../../../harness/process/process.ts';
import { eventually, Program } from '../../../harness/process/program.ts';
import { buildIfChanged, DIST } from '../../support/built.ts';
import { namespaceForPods } from '../chart/pod-locks/pods.ts';
import { Team } from './team.ts';

const HOME = 'leasehold';
const OPERATOR = 'leasehold-operator';
const MAIN = join(DIST, 'cli/main.js');

export interface Operator extends AsyncDisposable {
  /** The peak resident memory so far, in MiB. */
  peakMiB(): number;
  /** The memory limit of the chart's Deployment, in MiB. */
  readonly limitMiB: number;
}

/** A cluster with the chart, the guard, and Kubernetes' controllers for quotas and namespaces. It has no node. */
export class Site implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly #kubeconfig: string;
  readonly #cleanup: AsyncDisposableStack;

  private constructor(cluster: Cluster, kubeconfig: string, cleanup: AsyncDisposableStack) {
    this.cluster = cluster;
    this.#kubeconfig = kubeconfig;
    this.#cleanup = cleanup;
  }

  static async open(): Promise<Site> {
    await buildIfChanged();
    const command = await findKubernetesProgram('kube-controller-manager', '2 minutes');
    await using cleanup = new AsyncDisposableStack();
    const cluster = cleanup.use(await startCluster());
    const controllers = await SupervisedProcess.start({
      command,
      arguments: [
        `--kubeconfig=${cluster.kubeconfigPath}`,
        ...['--leader-elect=false', '--secure-port=0', '--controllers=namespace,resourcequota'],
      ],
      logPath: join(cluster.directory, 'kube-controller-manager.log'),
    });
    cleanup.defer(() => controllers.end());
    await cluster.createNamespace(HOME);
    const values = 'guard.enabled=true';
    await runHelm(['install', 'leasehold', chart, '-n', HOME, '--set', values], {
      KUBECONFIG: cluster.kubeconfigPath,
    });
    const { kubeconfig, token } = await podOf(cluster, HOME, 'operator-0', OPERATOR);
    const denials = new PolicyDenials(cluster, LEASE_POLICY);
    await denials.untilEnforced(HOME, token);
    cleanup.defer(() => denials.check());
    return new Site(cluster, kubeconfig, cleanup.move());
  }

  /** Creates a namespace that enforces the guard. */
  async team(): Promise<Team> {
    const namespace = await namespaceForPods(this.cluster);
    await Guarded.enforce(this.cluster, namespace);
    await this.cluster.expect(
      'DELETE',
      `/api/v1/namespaces/${namespace}/pods?gracePeriodSeconds=0`,
    );
    return new Team(this.cluster, namespace);
  }

  /** Runs the built operator with the arguments, options and ServiceAccount of its Deployment, until it is ready. */
  async startOperator(): Promise<Operator> {
    const path = `/apis/apps/v1/namespaces/${HOME}/deployments/${OPERATOR}`;
    const { spec } = await this.cluster.expect<V1Deployment>('GET', path);
    const { args = [], env = [], resources } = spec?.template.spec?.containers[0] ?? {};
    const words = args.map((arg) => arg.replace(/^--port=.*/, '--port=0'));
    const program = Program.spawn(
      process.execPath,
      [MAIN, ...words, `--election-namespace=${HOME}`],
      {
        KUBECONFIG: this.#kubeconfig,
        NODE_OPTIONS: env.find(({ name }) => name === 'NODE_OPTIONS')?.value ?? '',
      },
    );
    const [, port = ''] = await program.printed(/"event":"started","port":(\d+)/);
    await eventually(
      'a ready operator',
      async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).ok,
    );
    return {
      limitMiB: Number(/^(\d+)Mi$/.exec(resources?.limits?.memory ?? '')?.[1]),
      peakMiB() {
        const status = readFileSync(`/proc/${program.pid}/status`, 'utf8');
        return Number(/VmHWM:\s+(\d+) kB/.exec(status)?.[1]) / 1_024;
      },
      [Symbol.asyncDispose]: async () => {
        await program.end();
      },
    };
  }

  /** Runs `leasehold doctor` for all namespaces, and returns its report. */
  async doctor(): Promise<string> {
    const environment = { KUBECONFIG: this.cluster.kubeconfigPath };
    const words = [MAIN, 'doctor', '-A', '-o', 'json'];
    return (await Program.spawn(process.execPath, words, environment).finished).output;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }
}
