import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import { useSharedFixture } from '../../support/fixture.ts';
import { MAIN } from '../../../harness/process/program.ts';
import { installed, needs } from '../../support/conditions.ts';
import { client } from '../../../harness/cluster/helpers.ts';

const fixture = useSharedFixture();

beforeAll(async () => {
  const { cluster, namespace } = fixture();
  const holder = await client(cluster, namespace);
  for (const name of ['deploy/web a', 'web:blue']) await holder.leasehold.lock(name).acquire();
  return () => holder.leasehold.close();
});

needs(installed('bash')).describe('bash', () => {
  // bash splits a word at `:` and `=`, and a completion replaces only the last piece.
  test.each([
    ['describe dep', ['describe', 'dep'], 'deploy/web\\ a'],
    ["describe 'deploy/web ", ['describe', "'deploy/web "], 'deploy/web a'],
    ['describe web:b', ['describe', 'web', ':', 'b'], 'blue'],
    ['describe web:', ['describe', 'web', ':'], 'blue'],
    ['ls --output=j', ['ls', '--output', '=', 'j'], 'json'],
  ])('completes %s', async (line, words, expected) => {
    const { directory, environment, namespace } = fixture();
    const program = `#!/bin/sh\nexec '${process.execPath}' '${MAIN}' "$@"\n`;
    await writeFile(join(directory, 'leasehold'), program, { mode: 0o755 });
    const script = `
    source <(leasehold completion bash)
    COMP_LINE="leasehold -n $NAMESPACE $LINE" COMP_WORDS=(leasehold -n "$NAMESPACE" "$@")
    COMP_CWORD=$((\${#COMP_WORDS[@]} - 1))
    _leasehold leasehold "$REPLACED" 2>/dev/null
    printf '%s\\n' "\${COMPREPLY[@]}"`;
    const { stdout } = await promisify(execFile)('bash', ['-c', script, '-', ...words], {
      env: {
        ...process.env,
        ...environment,
        NAMESPACE: namespace,
        LINE: line,
        REPLACED: /^[:=]?['"]?(.*)$/.exec(words.at(-1) ?? '')?.[1] ?? '',
        PATH: `${directory}:${process.env.PATH ?? ''}`,
      },
    });
    expect(stdout).toBe(`${expected}\n`);
  });
});
