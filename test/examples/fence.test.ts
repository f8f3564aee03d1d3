import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PeerServer, peerDirectory } from '../../bench/peers/peer-server.ts';
import { startRedis } from '../../bench/peers/redis.ts';
import { eventually, Program } from '../cli/program.ts';
import { freePort } from '../cluster/ports.ts';
import { LARGE, pipe, script } from './fence-scripts.ts';
import { isInstalled } from './playing.ts';

/** Starts a Redis Cluster of two primaries on loopback, and returns their ports. */
async function startRedisCluster(): Promise<number[]> {
  const nodes: { port: number; busPort: number; redis: Redis }[] = [];
  for (const slots of [
    [0, 8191],
    [8192, 16_383],
  ]) {
    const [port, busPort, directory] = [await freePort(), await freePort(), await peerDirectory()];
    const server = await PeerServer.start(port, directory, 'redis-server', [
      ...['--bind', '127.0.0.1', '--port', String(port), '--dir', directory, '--save', ''],
      ...['--cluster-enabled', 'yes', '--cluster-port', String(busPort)],
    ]);
    onTestFinished(() => server[Symbol.asyncDispose]());
    const redis = new Redis(port, '127.0.0.1', { maxRetriesPerRequest: null });
    // The client retries until the server listens.
    redis.on('error', () => undefined);
    onTestFinished(() => {
      redis.disconnect();
    });
    await redis.call('CLUSTER', 'ADDSLOTSRANGE', ...slots);
    for (const node of nodes)
      await redis.call('CLUSTER', 'MEET', '127.0.0.1', node.port, node.busPort);
    nodes.push({ port, busPort, redis });
  }
  for (const { redis } of nodes) {
    await eventually('the cluster to form', async () =>
      (await redis.cluster('INFO')).includes('cluster_state:ok'),
    );
  }
  return nodes.map(({ port }) => port);
}

describe.skipIf(!isInstalled('redis-server'))('leasehold fence redis', () => {
  it('runs no command with an old token', async () => {
    const server = await startRedis();
    onTestFinished(() => server[Symbol.asyncDispose]());
    const redis = new Redis(server.port);
    // It may be faster than the server, and then tries again.
    redis.on('error', () => undefined);
    onTestFinished(() => {
      redis.disconnect();
    });
    const text = await script('redis');
    await redis.function('LOAD', text);
    await redis.function('LOAD', 'REPLACE', text);
    const write = (token: string, ...command: string[]): Promise<unknown> =>
      redis.fcall('leasehold_fence', 2, 'fence:prices', 'prices', token, ...command);

    expect(await write('9007199254740992', 'SET', 'prices', '17')).toBe('OK');
    // Too large for a double, which would not tell them apart.
    expect(await write('9007199254740993', 'SET', 'prices', '18')).toBe('OK');
    await expect(write('9007199254740992', 'SET', 'prices', '19')).rejects.toThrow(
      'STALE fencing token 9007199254740992: 9007199254740993 has been used since (fence:prices)',
    );
    await expect(write('999', 'GET', 'prices')).rejects.toThrow(/^STALE/);
    await expect(write('SET', 'prices', '19')).rejects.toThrow(/has to be a fencing token/);
    expect(await write('9007199254740993', 'GET', 'prices')).toBe('18');
    expect(await write(LARGE.current, 'SET', 'prices', '20')).toBe('OK');
    for (const stale of [LARGE.stale, '9'.repeat(23)]) {
      await expect(write(stale, 'SET', 'prices', '21')).rejects.toThrow(/^STALE/);
    }
    await redis.function('DELETE', 'leasehold');
  });

  it('runs the examples of --help on Redis Cluster', async () => {
    const ports = await startRedisCluster();
    const cli = (port: number, command: string): string =>
      pipe('redis-cli', ['-c', '-h', '127.0.0.1', '-p', String(port)], command);
    const help = await script('--help');
    const [load = ''] = /redis-cli --cluster.*\\\n.*/.exec(help) ?? [];
    const [call = ''] = /FCALL .*/.exec(help) ?? [];
    expect([load, call]).not.toContain('');
    const shell = `leasehold() { cat; }; ${load.replace('HOST:PORT', `127.0.0.1:${String(ports[0])}`)}`;
    pipe('sh', ['-c', shell], await script('redis'));

    for (const port of ports) {
      expect(cli(port, 'FUNCTION LIST')).toContain('leasehold_fence');
      expect(cli(port, call)).toMatch(/^OK$/m);
    }
    for (const port of ports) {
      expect(cli(port, call.replace('81240', LARGE.current))).toMatch(/^OK$/m);
      expect(cli(port, call.replace('81240', LARGE.stale))).toMatch(/^STALE/m);
    }
  });
});

it('refuses what would make no script', async () => {
  const wrong = [
    'redis --table prices',
    'mysql --table shop.prices',
    'postgres --lock prices',
    'postgres --table shop.',
    String.raw`mysql --table prices --lock a\b`,
    'postgres --table prices --lock {a}{b}',
  ];
  const runs = wrong.map((words) => Program.start(['fence', ...words.split(' ')], {}).finished);
  for (const run of await Promise.all(runs)) expect(run).toMatchObject({ code: 64, output: '' });
});

it('no example or page declares a 64-bit column for tokens', () => {
  const root = join(import.meta.dirname, '../..');
  const files = globSync('{docs,examples}/**/*.{md,prisma,sql,ts}', { cwd: root });
  expect(files).toContain(join('examples', 'coupons', 'schema.sql'));
  const narrow = /\b(fence|token) +(bigint|int8|int|integer)\b/i;
  expect(files.filter((file) => narrow.test(readFileSync(join(root, file), 'utf8')))).toEqual([]);
});
