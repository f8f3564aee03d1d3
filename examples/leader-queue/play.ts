import { Queue } from 'bullmq';
import { startRedis } from '../../harness/databases/redis.ts';
import { say, type Stage } from '../stage/stage.ts';
import type { Order } from './consumer.ts';

export async function play(stage: Stage): Promise<void> {
  const { port } = stage.use(await startRedis());
  const url = `redis://127.0.0.1:${String(port)}`;
  const queue = new Queue<Order>('orders', { connection: { url } });
  stage.use({ [Symbol.asyncDispose]: () => queue.close() });
  queue.on('error', () => undefined); // Redis may not listen yet
  await queue.waitUntilReady();
  const start = (name: string, file: string) =>
    stage.worker(name, {
      program: new URL(file, import.meta.url),
      environment: { REDIS_URL: url, TTL: '1m' },
      onLine: (line) => say(`${name}  ${line}`),
    });

  const node = await start('node', 'main.ts');
  await node.printed(/^consumes$/);
  const nest = await start('nest', 'nest.ts');
  await nest.printed(/^campaigns$/);
  for (const [index, leader] of [node, nest].entries()) {
    await queue.add('ship', { number: String(index + 1), customer: 'ada' });
    await leader.printed(/^takes order/);
    say(`${leader.name} receives SIGTERM`);
    leader.signal('SIGTERM');
    await leader.finished;
  }
  const { completed, failed } = await queue.getJobCounts();
  say(`${String(completed)} jobs completed, ${String(failed)} failed`);
}
