import { useSharedFixture } from '../cli/fixture.ts';
import { primitives } from './primitives.ts';
import { client } from './world.ts';

const fixture = useSharedFixture();

primitives(() => {
  const { cluster, namespace } = fixture();
  const join = (identity: string, ttl: `${number}s` = '60s') =>
    client(cluster, namespace, { identity, ttl });
  return Promise.resolve({ cluster, namespace, join });
});
