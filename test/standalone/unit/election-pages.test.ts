import { compileFunction } from 'node:vm';
import { expect, it } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { untilAborted } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';

it.each([
  ['README.md', 'controller'],
  ['docs/guides/migrate.md', 'nodejs-leader-election'],
])('the election in %s runs one consumer at a time, and reports no return', async (page, name) => {
  await using cluster = new TestCluster();
  const code = codeBlockWith(page, 'consumer.start()').replaceAll(/^import .*$/gm, '');
  const log: string[] = [];
  const start = async (replica: string) => {
    const process = cluster.process(replica);
    const { leasehold } = process;
    const consumer = {
      start: () => log.push(`${replica} starts`),
      stop: () => log.push(`${replica} stops`),
    };
    const globals = { leasehold, connect: () => leasehold, consumer, untilAborted };
    const program = compileFunction(`(async () => {${code}})()`, Object.keys(globals));
    Reflect.apply(program, undefined, Object.values(globals));
    await cluster.advance('1m');
    return process;
  };
  const first = await start('a');
  await start('b');
  expect(log).toEqual(['a starts']);
  await cluster.settled(first.leasehold.close());
  await cluster.advance('1s');
  expect(log).toEqual(['a starts', 'a stops', 'b starts']);
  expect(cluster.leader(name)).toBe('b');
  expect(first.events.map(({ type }) => type)).toEqual(['leading', 'leadership-released']);
});
