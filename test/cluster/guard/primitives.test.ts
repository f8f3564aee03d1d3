import { beforeAll } from 'vitest';
import type { Duration } from '../../../src/index.ts';
import { primitives } from '../../integration/any-server/primitives.ts';
import { client } from '../../../harness/cluster/helpers.ts';
import { Guarded } from '../../../harness/cluster/guarded.ts';

/** Runs the tests of all primitives under the guard, with each process in its own Pod. */

let guarded: Guarded;

beforeAll(async () => {
  guarded = await Guarded.open();
  return () => guarded[Symbol.asyncDispose]();
});

primitives(() => {
  const { cluster, namespace } = guarded;
  const join = async (name: string, ttl: Duration) => {
    const { kubeconfig } = await guarded.pod(name);
    return client(cluster, namespace, { kubeconfig, ttl });
  };
  return { cluster, namespace, join };
});
