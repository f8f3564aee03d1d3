import { fileURLToPath } from 'node:url';
import { expect, onTestFinished } from 'vitest';
import { applicationKubeconfig } from '../../../harness/cluster/application.ts';
import { useFixture } from '../../support/fixture.ts';
import { Program, childrenOf } from '../../../harness/process/program.ts';
import { installed, needs } from '../../support/conditions.ts';
import { leftoverLeases } from '../../../harness/cluster/helpers.ts';

const APPLICATION = fileURLToPath(new URL('on-sigterm.ts', import.meta.url));
const fixture = useFixture();

const ROOT = { description: 'root, to create a PID namespace', isMet: process.getuid?.() === 0 };

needs(ROOT, installed('unshare', 'util-linux')).test(
  'SIGTERM also terminates an application that runs as PID 1 of a container',
  async () => {
    const { cluster } = fixture();
    const namespace = await cluster.createNamespace();
    const environment = { KUBECONFIG: await applicationKubeconfig(cluster, namespace) };
    onTestFinished(() => cluster.deleteNamespace(namespace));
    const words = ['--pid', '--fork', process.execPath, APPLICATION, namespace, 'stays'];
    const container = Program.spawn('unshare', words, environment);
    await container.printed(/works/);
    const [first = container.pid] = childrenOf(container.pid);
    process.kill(first, 'SIGTERM');
    await container.printed(/stops: CLOSED/);
    container.child.stdin?.end();
    expect(await container.finished).toMatchObject({ code: 143, errors: '' });
    expect(await leftoverLeases(cluster, namespace)).toEqual([]);
  },
);
