/** Runs each image builder on tiny base images. test/e2e/release builds the whole image. */
import { copyFile, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { createAuthority } from '../../../harness/cluster/certificates.ts';
import { ROOT } from '../../../harness/util/root.ts';
import {
  ARCHITECTURES,
  type Builder,
  findBuilder,
  HOST_ARCHITECTURE,
} from '../../../harness/image/builder.ts';
import { platformArguments } from '../../../harness/image/project.ts';
import { runCommand } from '../../../harness/node/command.ts';
import { startRegistry } from '../../../harness/node/registry.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { installed, needs } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';
import {
  CURRENT_BUILDAH,
  CURRENT_PODMAN,
  SYSTEM_BUILDAH,
  SYSTEM_PODMAN,
  type Tool,
  wrapBuilder,
} from '../../support/tools.ts';

const { PATH = '' } = process.env;
/** A program that runs in an empty image. */
const TINI = '/usr/bin/tini-static';

for (const [title, tool] of Object.entries({
  "the system's buildah": SYSTEM_BUILDAH,
  'current buildah': CURRENT_BUILDAH,
  "the system's podman, also installed as docker,": SYSTEM_PODMAN,
  'current podman, also installed as docker,': CURRENT_PODMAN,
})) {
  needs(tool, installed('docker-registry'), installed(TINI, 'tini')).describe(title, () => {
    testBuilder(tool);
  });
}

function testBuilder(tool: Tool): void {
  const directory = useDirectory();
  const cleanup = new AsyncDisposableStack();
  let builder: Builder;
  let bases: Record<string, string>;

  beforeAll(async () => {
    const authority = await createAuthority();
    await mkdir(directory('certificates'));
    await writeFile(directory('certificates/registry.crt'), authority.certificate);
    const host = { network: { address: '127.0.0.1', prefix: [] }, directory: directory() };
    const { address } = cleanup.use(await startRegistry(host, authority, await freePort()));
    await wrapBuilder(tool, directory('bin'), directory('store'));
    if (basename(tool.program) === 'podman') await symlink('podman', directory('bin/docker'));
    vi.stubEnv('SSL_CERT_DIR', directory('certificates'));
    vi.stubEnv('STORAGE_DRIVER', 'vfs');
    vi.stubEnv('PATH', directory('bin'));
    builder = await findBuilder();
    vi.stubEnv('PATH', `${directory('bin')}:${PATH}`);

    await mkdir(directory('image'));
    bases = { NODE_IMAGE: `${address}/node:1`, BASE_IMAGE: `${address}/base:1` };
    for (const name of Object.values(bases)) await pushBase(name);
  });

  afterAll(async () => {
    vi.unstubAllEnvs();
    await cleanup.disposeAsync();
  });

  /** Pushes an image for all architectures. The only file of each is named after its architecture. */
  async function pushBase(name: string): Promise<void> {
    const tagOf = (architecture: string): string => `${name}-${architecture}`;
    for (const architecture of ARCHITECTURES) {
      const steps = `# ${name}\nFROM scratch\nCOPY Dockerfile /${architecture}\n`;
      await writeFile(directory('image/Dockerfile'), steps);
      await builder.build({
        tag: tagOf(architecture),
        directory: directory('image'),
        architecture,
      });
    }
    await builder.pushIndex(name, ARCHITECTURES.map(tagOf));
  }

  // On Debian 12, conda-forge's podman fails at RUN with an undefined symbol of libseccomp.
  if (tool !== CURRENT_PODMAN) {
    test('executes a RUN step', async () => {
      await copyFile(TINI, directory('image/tini'));
      const steps = 'FROM scratch\nCOPY tini /\nRUN ["/tini", "--version"]\n';
      await writeFile(directory('image/Dockerfile'), steps);
      const build = builder.build({ tag: 'run:1', directory: directory('image') });
      await expect(build).resolves.toBeUndefined();
    });
  }

  test.each([
    ['the default platform', undefined] as const,
    ...ARCHITECTURES.map((architecture) => [architecture, architecture] as const),
  ])(
    "builds the Dockerfile's stages for %s, and saves the image under the chart's name",
    async (title, architecture) => {
      const target = architecture ?? HOST_ARCHITECTURE;
      const steps = [
        ...((await readFile(join(ROOT, 'Dockerfile'), 'utf8')).match(/^(ARG|FROM|WORKDIR) .*/gm) ??
          []),
        // A COPY fails if its stage has the wrong architecture.
        `COPY --from=build /${HOST_ARCHITECTURE} /build`,
        `COPY --from=application /${HOST_ARCHITECTURE} /application`,
        `COPY --from=node /${target} /node`,
      ];
      await writeFile(directory('image/Dockerfile'), steps.join('\n'));
      await builder.build({
        tag: 'leasehold:1',
        directory: directory('image'),
        architecture,
        arguments: { ...bases, ...(architecture && platformArguments(architecture)) },
      });
      const archive = directory(`${title}.tar`);
      await builder.save('leasehold:1', archive);

      const read = (file: string): Promise<string> => runCommand('tar', '-xOf', archive, file);
      const [{ RepoTags, Config, Layers }] = JSON.parse(await read('manifest.json')) as [
        { RepoTags: string[]; Config: string; Layers: [string] },
      ];
      expect(RepoTags).toContain('docker.io/library/leasehold:1');
      expect(JSON.parse(await read(Config))).toMatchObject({ architecture: target });
      expect(await read(Layers[0])).toContain(`COPY Dockerfile /${target}`);
    },
  );
}
