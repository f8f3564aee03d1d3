import { describe, expect, test } from 'vitest';
import { Program } from '../../../../harness/process/program.ts';
import { readKubeconfig } from '../../../../src/kube/config/kubeconfig-file.ts';
import { filesForTest } from '../../../standalone/support/local-server.ts';
import { useFixture } from '../../../support/fixture.ts';

const PRELOAD = new URL('../../../../bench/support/pod-preload.ts', import.meta.url).href;
const fixture = useFixture();

// `exec` fails in the check of its permissions, and `elect` at its first request.
describe("if a Pod's service account may not use Leases", () => {
  test.each(['exec', 'elect'])(
    '%s names the context of its kubeconfig, which works',
    async (verb) => {
      const { kubeconfig } = await fixture().pod('runner-1', 'runner');
      const { cluster, user } = readKubeconfig(kubeconfig, undefined);
      const files = filesForTest();
      files.write('token', user.token ?? '');
      files.write('ca.crt', fixture().cluster.connection.authority.certificate);
      files.write('namespace', fixture().namespace);
      const { hostname, port } = new URL(cluster.server);
      const env = {
        ...(await fixture().programEnvironment()),
        KUBERNETES_SERVICE_HOST: hostname,
        KUBERNETES_SERVICE_PORT: port,
        LEASEHOLD_BENCH_SERVICE_ACCOUNT: files.path(),
        NODE_OPTIONS: `--import ${PRELOAD}`,
      };
      const start = (...flags: string[]): Program =>
        Program.start([verb, 'deploy', ...flags, '--', 'true'], env);
      const denied = start();
      const [, context = ''] = await denied.printedToStderr(
        /not permitted.* pass --context (\S+) /,
      );
      await denied.killAll();
      expect(await start('--context', context).finished).toMatchObject({ code: 0 });
      const chosen = start('--in-cluster');
      await chosen.printedToStderr(/not permitted.*\n/);
      expect((await chosen.killAll()).errors).not.toContain('--context');
    },
  );
});
