import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { findPackages } from '../../../harness/packages/packages.ts';
import { eventually, Program } from '../../../harness/process/program.ts';
import { useFixture } from '../../support/fixture.ts';
import { DRAINING, drainingLeader, saveProgram } from '../../support/leader-program.ts';

const fixture = useFixture();

test('PM2 kills a draining leader, but lets it resign with the documented timeout', async () => {
  const { directory } = fixture();
  const main = join(await findPackages('pm2'), 'node_modules/pm2/bin/pm2');
  // This file and the last two variables keep PM2 from contacting its vendor.
  await writeFile(join(directory, 'touch'), '');
  const variables = {
    ...(await fixture().programEnvironment()),
    PM2_HOME: directory,
    PM2_DISABLE_VERSION_CHECK: 'true',
    PM2_NO_INTERACTION: 'true',
  };
  const pm2 = async (...args: string[]) => {
    const { code, errors } = await Program.spawn(process.execPath, [main, ...args], variables)
      .finished;
    expect(code, errors).toBe(0);
  };
  const printed = (name: string, pattern: RegExp) =>
    eventually(`${String(pattern)} of ${name}`, async () =>
      pattern.exec(await readFile(join(directory, `logs/${name}-out.log`), 'utf8')),
    );
  const start = async (name: string, ...flags: string[]) => {
    await pm2(
      'start',
      await saveProgram(join(directory, `${name}.mjs`), drainingLeader(name)),
      ...flags,
    );
    await printed(name, /leading/);
  };
  const holder = async (name: string) => (await fixture().mustLease(name)).spec?.holderIdentity;

  try {
    const command = codeBlockWith('docs/reference/client.md', 'pm2 start').trim();
    await start('documented', ...command.slice(command.indexOf('--')).split(' '));
    await start('plain');
    const stopped = pm2('stop', 'documented');
    const [, pid] = await printed('documented', DRAINING);
    // This returns after PM2's default timeout, which the first leader has then outlived.
    await pm2('stop', 'plain');
    process.kill(Number(pid), 'SIGUSR2');
    await stopped;
    expect(await holder('plain')).toBeTruthy();
    expect(await holder('documented')).toBe('');
  } finally {
    await pm2('kill');
  }
});
