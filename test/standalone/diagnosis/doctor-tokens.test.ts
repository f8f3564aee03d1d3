import { expect, it, onTestFinished } from 'vitest';
import { checkTokens, judgeTokens } from '../../../src/admin/commands/doctor/check-tokens.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { clusterOf } from '../../../src/testing/connect-to-server.ts';
import { LARGE_VERSION } from '../../../harness/cluster/large-version.ts';
import { refused } from '../sim/world/responses.ts';

async function largeCluster() {
  const server = await ApiServer.start({ initialResourceVersion: LARGE_VERSION });
  const cluster = clusterOf(server);
  onTestFinished(async () => {
    cluster.transport.close();
    await server.stop();
  });
  const denyLists = (): void => {
    cluster.transport.request = () => Promise.resolve(refused(403, 'Forbidden', 'cannot list'));
  };
  return { server, cluster, denyLists };
}

it('doctor warns once the resourceVersion is so high that fencing tokens exceed an int64', () => {
  expect(judgeTokens(2n ** 47n - 1n)).toMatchObject({ level: 'good', data: { fitsInt64: true } });
  expect(judgeTokens(2n ** 47n)).toMatchObject({ level: 'warning', data: { fitsInt64: false } });
});

it.each([true, false])(
  'doctor suggests a column type for large tokens (list permitted: %s)',
  async (mayList) => {
    const { server, cluster, denyLists } = await largeCluster();
    if (!mayList) denyLists();
    const { message, remedy, data } = await checkTokens(cluster);
    expect(message).toMatch(/24 digits .* exceed 64 bits/);
    expect(remedy).toContain('numeric(30)');
    expect(data).toEqual({
      resourceVersion: String(server.handler.store.version),
      fitsInt64: false,
    });
  },
);

it.each(['no-watch-list', 'no-watch-progress'] as const)(
  'given an unreadable resourceVersion, doctor does not claim that fencing tokens fit into an int64: %s',
  async (dialect) => {
    const { server, cluster, denyLists } = await largeCluster();
    denyLists();
    server.handler.watchDialect = dialect;
    expect(await checkTokens(cluster)).toMatchObject({ level: 'info', data: { fitsInt64: null } });
  },
);
