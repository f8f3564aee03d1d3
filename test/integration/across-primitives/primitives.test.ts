import type { Duration } from '../../../src/index.ts';
import { useSharedFixture } from '../../support/fixture.ts';
import { primitives } from './primitives.ts';
import { client } from '../../../harness/cluster/helpers.ts';

const fixture = useSharedFixture();

primitives(() => {
  const { cluster, namespace } = fixture();
  const join = (identity: string, ttl: Duration) => client(cluster, namespace, { identity, ttl });
  return { cluster, namespace, join };
});
