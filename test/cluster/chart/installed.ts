import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Program, type Finished } from '../../../harness/process/program.ts';
import { kubeconfigFile, podOf } from '../../../harness/cluster/application.ts';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import { definePrometheusKinds } from '../../../harness/cluster/custom-resources.ts';
import { LEASE_POLICY, PolicyDenials } from '../../../harness/cluster/policy-denials.ts';
import { startCluster, type Cluster } from '../../../harness/cluster/server.ts';
import { runHelm } from '../../../harness/helm/helm.ts';
import { ROOT } from '../../../harness/util/root.ts';
import type { Manifest } from '../../../harness/helm/manifests.ts';

/**
 * A test cluster for installing the chart. It has its own API server, because the chart installs cluster-scoped
 * objects. It has no controllers and no kubelet, so no Pod ever starts. Instead, the tests run each Pod's command as a
 * local process with that Pod's token.
 */
export class ChartCluster implements AsyncDisposable {
  readonly cluster: Cluster;
  /** Disposal fails if the policy for the operator's Leases has denied a request that no test has accepted. */
  readonly denials: PolicyDenials;
  readonly #directory: string;
  /** All resource types that can be listed, separated by commas. */
  #kinds = '';

  private constructor(cluster: Cluster, directory: string) {
    this.cluster = cluster;
    this.denials = new PolicyDenials(cluster, LEASE_POLICY);
    this.#directory = directory;
  }

  static async open(): Promise<ChartCluster> {
    const cluster = await startCluster();
    const site = new ChartCluster(cluster, await mkdtemp(join(tmpdir(), 'leasehold-chart-')));
    await definePrometheusKinds(cluster);
    const kinds = await site.kubectl('api-resources', '--verbs=list', '-o', 'name');
    site.#kinds = lines(kinds).join();
    return site;
  }

  /** Runs Helm, isolated from the user's configuration. */
  helm(...args: readonly string[]): Promise<string> {
    return runHelm(args, {
      KUBECONFIG: this.cluster.kubeconfigPath,
      HELM_CACHE_HOME: join(this.#directory, 'cache'),
      HELM_CONFIG_HOME: join(this.#directory, 'config'),
      HELM_DATA_HOME: join(this.#directory, 'data'),
    });
  }

  /** Runs the real kubectl as admin. */
  kubectl(...args: readonly string[]): Promise<string> {
    return this.kubectlWithInput(args);
  }

  /** @param input - the standard input, which kubectl reads as the file `-` */
  async kubectlWithInput(args: readonly string[], input = ''): Promise<string> {
    const env = { ...process.env, KUBECONFIG: this.cluster.kubeconfigPath };
    const running = promisify(execFile)(await findKubectl(), args, { cwd: ROOT, env });
    running.child.stdin?.end(input);
    return (await running).stdout;
  }

  /**
   * Applies the objects as a server-side dry run, and returns their names.
   *
   * @throws Error with the server's validation errors, including unknown fields
   */
  async dryRun(manifests: readonly Manifest[]): Promise<string[]> {
    const how = ['--server-side', '--force-conflicts', '--dry-run=server', '--validate=strict'];
    const list = { apiVersion: 'v1', kind: 'List', items: manifests };
    const args = ['apply', ...how, '-o', 'name', '-f', '-'];
    return lines(await this.kubectlWithInput(args, JSON.stringify(list)));
  }

  /** Lists all objects that match a label selector, as `kind namespace/name`. */
  async list(selector: string): Promise<string[]> {
    const line = '{.kind} {.metadata.namespace}/{.metadata.name}{"\\n"}';
    const format = `jsonpath={range .items[*]}${line}{end}`;
    const args = ['get', this.#kinds, '-A', '-l', selector, '-o', format];
    return lines(await this.kubectl(...args)).sort();
  }

  /** Creates a Pod object and returns a kubeconfig with its service account token, as the kubelet would mount it. */
  async podKubeconfig(namespace: string, serviceAccount: string, name: string): Promise<string> {
    return (await podOf(this.cluster, namespace, name, serviceAccount)).kubeconfig;
  }

  /** Returns the arguments of an installed operator, for a local process on a free port. */
  async operatorArgs(namespace: string, deployment: string): Promise<string[]> {
    const format = 'jsonpath={.spec.template.spec.containers[0].args}';
    const json = await this.kubectl('get', 'deployment', deployment, '-n', namespace, '-o', format);
    const args = (JSON.parse(json) as string[]).map((arg) => arg.replace(/^--port=.*/, '--port=0'));
    return [...args, `--election-namespace=${namespace}`];
  }

  /** Returns a kubeconfig with a client certificate for a human user. */
  async userKubeconfig(user: string): Promise<string> {
    return kubeconfigFile(this.cluster, user, await this.cluster.clientCertificate(user));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.denials.check();
    } finally {
      await this.cluster.stop();
      await rm(this.#directory, { recursive: true });
    }
  }
}

function lines(text: string): string[] {
  return text.split('\n').filter((line) => line !== '');
}

/** Runs the CLI and waits for it to exit. */
export function leasehold(kubeconfig: string, ...args: readonly string[]): Promise<Finished> {
  return Program.start(args, { KUBECONFIG: kubeconfig, LEASEHOLD_CONTAINER: 'main' }).finished;
}
