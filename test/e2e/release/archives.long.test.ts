/** Uses a tiny image and a node of its own, so it also runs without the builds of `npm run e2e`. */
import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { beforeAll, expect, test, vi } from 'vitest';
import { createAuthority } from '../../../harness/cluster/certificates.ts';
import { runHelm } from '../../../harness/helm/helm.ts';
import {
  ARCHITECTURES,
  findDaemonlessBuilder,
  HOST_ARCHITECTURE,
} from '../../../harness/image/builder.ts';
import { findNodeBinaries } from '../../../harness/node/binaries.ts';
import { runCommand } from '../../../harness/node/command.ts';
import { startNodes } from '../../../harness/node/node.ts';
import { startRegistry } from '../../../harness/node/registry.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { eventually } from '../../../harness/process/program.ts';
import { archivePath, savePushedImage } from '../../../scripts/release/archives.ts';
import { packageChart } from '../../../scripts/release/chart.ts';
import { VERSION } from '../../../src/client/version.ts';
import { installed, needs } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';

interface Pod {
  readonly status: { readonly containerStatuses?: readonly { readonly state: object }[] };
}

const directory = useDirectory();

needs(installed('skopeo')).describe('the image archives of a pushed release', () => {
  // The registry stops at the end of this hook.
  beforeAll(async () => {
    const authority = await createAuthority();
    await mkdir(directory('certificates'));
    await writeFile(directory('certificates/registry.crt'), authority.certificate);
    vi.stubEnv('SSL_CERT_DIR', `${directory('certificates')}:/etc/ssl/certs`);
    const host = { network: { address: '127.0.0.1', prefix: [] }, directory: directory() };
    await using registry = await startRegistry(host, authority, await freePort());

    await copyFile((await findNodeBinaries()).pause, directory('pause'));
    const builder = await findDaemonlessBuilder();
    const repository = `${registry.address}/leasehold`;
    const tagOf = (architecture: string): string => `${repository}:${architecture}`;
    for (const architecture of ARCHITECTURES) {
      // The steps must differ, or buildah's cache returns the image of the other architecture.
      const steps = `FROM scratch\nCOPY pause /${architecture}\nENTRYPOINT ["/${architecture}"]\n`;
      await writeFile(directory('Dockerfile'), steps);
      await builder.build({ tag: tagOf(architecture), directory: directory(), architecture });
    }
    const digest = await builder.pushIndex(`${repository}:${VERSION}`, ARCHITECTURES.map(tagOf));
    await savePushedImage({ repository, digest }, directory());
    await packageChart(runHelm, directory(), { repository, digest });
  });

  test('let a node without a registry run the image that the chart pins', async () => {
    const manifests = await readFile(directory(`leasehold-${VERSION}.yaml`), 'utf8');
    const [image] = /[\w.:/]+@sha256:\w+/.exec(manifests) ?? [];
    await using nodes = await startNodes({
      archives: [archivePath(directory(), HOST_ARCHITECTURE)],
    });
    const { cluster } = nodes;
    const namespace = '/api/v1/namespaces/default';
    await cluster.expect('POST', `${namespace}/serviceaccounts`, { metadata: { name: 'pinned' } });
    await cluster.expect('POST', `${namespace}/pods`, {
      metadata: { name: 'pinned' },
      spec: { serviceAccountName: 'pinned', containers: [{ name: 'main', image }] },
    });
    const state = await eventually('a start or a failed pull', async () => {
      const { status } = await cluster.expect<Pod>('GET', `${namespace}/pods/pinned`);
      const text = JSON.stringify(status.containerStatuses?.[0]?.state ?? {});
      return /running|Image/.test(text) && text;
    });
    expect(state).toContain('"running"');
  });

  test.each(ARCHITECTURES)(
    'have the %s image in the format of docker save',
    async (architecture) => {
      const archive = `docker-archive:${archivePath(directory(), architecture)}`;
      // A copy verifies the layers.
      const copy = `dir:${directory(architecture)}`;
      await runCommand('skopeo', 'copy', archive, copy);
      expect(JSON.parse(await runCommand('skopeo', 'inspect', '--config', copy))).toMatchObject({
        architecture,
      });
    },
  );
});
