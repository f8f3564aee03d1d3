import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { Program, type Finished } from '../../../harness/process/program.ts';
import { needs } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';
import { ACTIONLINT } from '../../support/tools.ts';

const directory = useDirectory();
const WORKFLOW = codeBlockWith('docs/guides/reservations.md', 'runs-on:');

async function lint(workflow: string): Promise<Finished> {
  const file = directory('deploy.yaml');
  await writeFile(file, workflow);
  const shellcheck = join(dirname(ACTIONLINT.program), 'shellcheck');
  return Program.spawn(ACTIONLINT.program, ['-shellcheck', shellcheck, file], {}).finished;
}

needs(ACTIONLINT).describe('actionlint', () => {
  test('accepts the workflow of the guide to pipelines', async () => {
    expect(await lint(WORKFLOW)).toMatchObject({ code: 0, output: '' });
  });

  test("also checks the workflow's scripts", async () => {
    const { output } = await lint(WORKFLOW.replace('"run-$RUN_ID"', 'run-$RUN_ID'));
    expect(output).toContain('SC2086');
  });
});
