// @module-tag long
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();
const moduleAt = (path: string): string =>
  JSON.stringify(new URL(`../../../${path}`, import.meta.url));

/** Runs the recipe with a Prisma that works until the file `finish` exists. */
async function startMigration(): Promise<Program> {
  const bin = join(fixture().directory, 'node_modules/.bin');
  await mkdir(bin, { recursive: true });
  const prisma = '#!/bin/sh\necho migrating >&2\nuntil [ -e finish ]; do sleep 0.1; done\n';
  await writeFile(join(bin, 'prisma'), prisma, { mode: 0o755 });
  const source = `
    import { connect } from ${moduleAt('src/index.ts')};
    import { migrate } from ${moduleAt('examples/prisma/migrate.ts')};
    process.chdir(${JSON.stringify(fixture().directory)});
    const leasehold = await connect({ ttl: '${LONG_TTL}', releaseOnSignals: true });
    await leasehold.lock('prisma').run(async (held) => {
      held.signal.addEventListener('abort', () => console.error('aborted'));
      console.log(await migrate(held).then(() => 'migrated', (error) => error.message));
    }).catch(() => undefined);
    await leasehold.close();`;
  const environment = await fixture().programEnvironment();
  const replica = Program.spawn(
    process.execPath,
    ['--input-type=module', '-e', source],
    environment,
  );
  await replica.printedToStderr(/migrating/);
  return replica;
}

async function terminate(replica: Program): Promise<void> {
  replica.child.kill('SIGTERM');
  await replica.printedToStderr(/aborted/);
}

test('the Prisma recipe reports a lost lock, instead of a failed migration', async () => {
  const replica = await startMigration();
  await fixture().deleteLease('prisma');
  expect((await replica.finished).output).toMatch(/^lock prisma was lost/);
});

test('the Prisma recipe finishes its migration after SIGTERM', async () => {
  const replica = await startMigration();
  await terminate(replica);
  await writeFile(join(fixture().directory, 'finish'), '');
  expect((await replica.finished).output).toBe('migrated\n');
});

test('the Prisma recipe kills Prisma if the lock is lost after SIGTERM', async () => {
  const replica = await startMigration();
  await terminate(replica);
  await fixture().deleteLease('prisma');
  expect((await replica.finished).output).toMatch(/closed/);
});
