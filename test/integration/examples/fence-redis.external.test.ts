import { readFile } from 'node:fs/promises';
import { runInNewContext } from 'node:vm';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PeerServer, peerDirectory } from '../../../harness/databases/peer-server.ts';
import { startRedis } from '../../../harness/databases/redis.ts';
import { eventually } from '../../../harness/process/program.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { needs, REDIS } from '../../support/conditions.ts';
import { LARGE_TOKENS, pipe, script } from './fence-scripts.ts';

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
    // Ignore connection errors: the client retries until the server listens.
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

/** Starts a server with the function, and returns a client of it. */
async function fencedRedis(keyPrefix = ''): Promise<Redis> {
  const server = await startRedis();
  onTestFinished(() => server[Symbol.asyncDispose]());
  const redis = new Redis(server.port, { keyPrefix });
  // Ignore connection errors: the client retries until the server listens.
  redis.on('error', () => undefined);
  onTestFinished(() => {
    redis.disconnect();
  });
  await redis.function('LOAD', await script('redis'));
  return redis;
}

needs(REDIS).describe('leasehold fence redis', () => {
  it('rejects commands with a stale token', async () => {
    const redis = await fencedRedis();
    await redis.function('LOAD', 'REPLACE', await script('redis'));
    const write = (token: string, ...command: string[]): Promise<unknown> =>
      redis.fcall('leasehold_fence', 2, 'fence:prices', 'prices', token, ...command);

    expect(await write('9007199254740992', 'SET', 'prices', '17')).toBe('OK');
    // 2^53 and 2^53 + 1 are equal as doubles. The script can distinguish these two tokens only if it compares them
    // exactly.
    expect(await write('9007199254740993', 'SET', 'prices', '18')).toBe('OK');
    await expect(write('9007199254740992', 'SET', 'prices', '19')).rejects.toThrow(
      'STALE fencing token 9007199254740992: 9007199254740993 has been used since (fence:prices)',
    );
    await expect(write('999', 'GET', 'prices')).rejects.toThrow(/^STALE/);
    await expect(write('SET', 'prices', '19')).rejects.toThrow(/has to be a fencing token/);
    expect(await write('9007199254740993', 'GET', 'prices')).toBe('18');
    expect(await write(LARGE_TOKENS.current, 'SET', 'prices', '20')).toBe('OK');
    for (const stale of [LARGE_TOKENS.stale, '9'.repeat(23)]) {
      await expect(write(stale, 'SET', 'prices', '21')).rejects.toThrow(/^STALE/);
    }
    await redis.function('DELETE', 'leasehold');
  });

  describe('with a key prefix', () => {
    const call = (redis: Redis, words: string): Promise<unknown> =>
      redis.fcall('leasehold_fence', ...(words.split(' ') as [string, ...string[]]));

    it('rejects a command whose key lacks the prefix, and writes nothing', async () => {
      const redis = await fencedRedis('shop:');
      for (const command of ['SET prices 17', 'XGROUP CREATE prices readers $ MKSTREAM']) {
        await expect(call(redis, `2 fence prices 5 ${command}`)).rejects.toThrow(
          /does not use the declared key shop:prices: .* key prefix .* write shop:prices there/,
        );
      }
      expect(await redis.dbsize()).toBe(0);
      await call(redis, '2 fence prices 5 SET shop:prices 17');
      expect(await redis.get('prices')).toBe('17');
    });

    it('rejects each command that lacks a declared key, also without a permission for COMMAND', async () => {
      const redis = await fencedRedis('shop:');
      await redis.call('ACL', 'SETUSER', 'default', '-command');
      for (const words of [
        '2 fence prices 5 SET prices 17',
        '2 fence shop:prices 5 SET shop:prices 17',
        '2 fence prices 5 SET other 17',
        '3 fence prices taxes 5 MSET shop:prices 17 taxes 3',
      ]) {
        await expect(call(redis, words), words).rejects.toThrow('does not use the declared key');
      }
      expect(await redis.dbsize()).toBe(0);
    });

    it('accepts a check without a command, and a command with its keys at any position', async () => {
      const redis = await fencedRedis('shop:');
      for (const words of [
        '2 fence prices 5',
        '1 fence 5 PUBLISH prices changed',
        '2 fence events 5 XGROUP CREATE shop:events readers $ MKSTREAM',
        '3 fence prices taxes 5 MSET shop:taxes 3 shop:prices 17',
      ]) {
        await expect(call(redis, words), words).resolves.toBeDefined();
      }
    });

    it('runs the examples of --help and the guide, whose keys share a cluster slot', async () => {
      const guide = new URL('../../../docs/guides/fencing.md', import.meta.url);
      const [, ofGuide] = /```js\n(const key [^]+?)```/.exec(await readFile(guide, 'utf8')) ?? [];
      const [ofHelp] = /redis\.fcall\(.*\n.*/.exec(await script('--help')) ?? [];
      for (const code of [String(ofGuide), `await ${String(ofHelp)}`]) {
        const redis = await fencedRedis('shop:');
        await runInNewContext(`(async () => { ${code} })()`, { redis, fence: 5n });
        expect(await redis.get('prices')).toBe('17');
        expect(await redis.keys('*{*')).toEqual(['shop:fence:{shop:prices}']);
      }
    });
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
      expect(cli(port, call.replace('81240', LARGE_TOKENS.current))).toMatch(/^OK$/m);
      expect(cli(port, call.replace('81240', LARGE_TOKENS.stale))).toMatch(/^STALE/m);
    }
  });
});
