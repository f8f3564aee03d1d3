// @module-tag long
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { ApiServer } from '../../../src/testing/index.ts';
import { filesForTest } from '../support/local-server.ts';

const MAIN = fileURLToPath(new URL('../../../src/cli/main.ts', import.meta.url));

it('trusts the system CAs if the kubeconfig has no CA', async () => {
  await using server = await ApiServer.start();
  const files = filesForTest();
  const without = server.kubeconfig().replace('certificate-authority-data', 'unused');
  const kubeconfig = files.write('config', without);
  const authorities = files.write('ca.crt', server.ca);
  const list = (env: NodeJS.ProcessEnv): Promise<unknown> =>
    promisify(execFile)(process.execPath, [MAIN, 'ls', '--kubeconfig', kubeconfig], {
      env: { ...process.env, ...env },
    });
  await expect(list({})).rejects.toMatchObject({
    stderr: expect.stringContaining('certificate') as string,
  });
  await expect(list({ SSL_CERT_FILE: authorities })).resolves.toBeDefined();
});
