import { cp, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { ClusterUnavailableError } from '../../harness/cluster/errors.ts';
import { ROOT } from '../../harness/util/root.ts';
import { runWithOutput } from '../../harness/node/command.ts';
import { findProgram } from '../../harness/node/packages.ts';
import { VERSION } from '../../src/client/version.ts';

/** Maps the folder of each Maven module to its artifact. */
const MODULES = { core: 'leasehold', shedlock: 'leasehold-shedlock' };

/** @throws ClusterUnavailableError if a tool for the wheel or the jars is missing */
export async function requireClientTools(): Promise<void> {
  for (const name of ['python3', 'mvn']) {
    if ((await findProgram(name)) !== undefined) continue;
    throw new ClusterUnavailableError(
      `${name} is not in the PATH: install it, or add --no-clients to leave out the wheel and the jars`,
    );
  }
}

export async function buildWheel(directory: string): Promise<void> {
  // Debian's Python has pip only in virtual environments.
  await using venv = await mkdtempDisposable(join(tmpdir(), 'leasehold-wheel-'));
  await runWithOutput('python3', ['-m', 'venv', venv.path]);
  await runWithOutput(join(venv.path, 'bin/pip'), [
    ...['wheel', '--quiet', '--disable-pip-version-check', '--no-deps'],
    ...['--wheel-dir', directory, join(ROOT, 'clients/python')],
  ]);
}

/** Writes the jars, and the POMs that a Maven repository needs with them. */
export async function buildJars(directory: string): Promise<void> {
  // Build a copy, so that no class of an earlier build gets into the jars.
  await using copy = await mkdtempDisposable(join(tmpdir(), 'leasehold-jars-'));
  const filter = (path: string): boolean => basename(path) !== 'target';
  await cp(join(ROOT, 'clients/java'), copy.path, { recursive: true, filter });
  const args = ['--batch-mode', '--quiet', '-Dmaven.test.skip', 'package'];
  await runWithOutput('mvn', args, { cwd: copy.path });
  await cp(join(copy.path, 'pom.xml'), join(directory, `leasehold-parent-${VERSION}.pom`));
  for (const [module, artifact] of Object.entries(MODULES)) {
    const name = `${artifact}-${VERSION}`;
    await cp(join(copy.path, module, 'target', `${name}.jar`), join(directory, `${name}.jar`));
    await cp(join(copy.path, module, 'pom.xml'), join(directory, `${name}.pom`));
  }
}
