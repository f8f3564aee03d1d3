import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { applicationKubeconfig } from '../../../harness/cluster/application.ts';
import { Guarded } from '../../../harness/cluster/guarded.ts';
import { findRelease } from '../../../harness/util/released-build.ts';
import * as current from '../../../src/index.ts';
import { primitives } from '../../integration/across-primitives/primitives.ts';
import { manyCallers } from './many-callers.ts';
import { startWebhook } from './webhook.ts';

/** Runs the tests of all primitives under the guard and a mutating webhook. All processes share one user. */

let guarded: Guarded;

function useMutatedNamespace(): void {
  beforeAll(async () => {
    guarded = await Guarded.open();
    const webhook = await startWebhook(guarded);
    return async () => {
      await webhook[Symbol.asyncDispose]();
      await guarded[Symbol.asyncDispose]();
    };
  });
}

async function newestRelease(): Promise<typeof current> {
  const directory = await findRelease();
  return (await import(join(directory, 'dist/index.js'))) as typeof current;
}

describe.for(['current', 'released'])('clients of the %s version', (version) => {
  let library: typeof current;

  beforeAll(async () => {
    library = version === 'current' ? current : await newestRelease();
  }, 900_000);

  useMutatedNamespace();

  async function connect(identity: string, ttl: current.Duration) {
    const { cluster, namespace } = guarded;
    const kubeconfig = await applicationKubeconfig(cluster, namespace);
    return { leasehold: await library.connect({ kubeconfig, namespace, identity, ttl }) };
  }

  primitives(() => ({ cluster: guarded.cluster, namespace: guarded.namespace, join: connect }));

  test('learn their principal from the denial of an election', async () => {
    const { leasehold } = await connect('candidate', '60s');
    expect((await leasehold.election('published').acquire()).valid).toBe(true);
    await leasehold.close();
  });
});

describe('with many callers of one principal', () => {
  useMutatedNamespace();
  manyCallers(() => guarded);
});
