import type { Duration } from '../../src/index.ts';
import { useSharedFixture } from '../cli/fixture.ts';
import { primitives } from './primitives.ts';
import { client } from './world.ts';

const fixture = useSharedFixture();

primitives(() => {
  const { cluster, namespace } = fixture();
  const join = (identity: string, ttl: Duration) => client(cluster, namespace, { identity, ttl });
  return { cluster, namespace, join };
});
