import { startRedis } from '../../harness/databases/redis.ts';
import { say, type Stage } from '../stage/stage.ts';

const WORKERS = ['worker-1', 'worker-2', 'worker-3'];

export async function play(stage: Stage): Promise<void> {
  const { port } = stage.use(await startRedis());
  const environment = { REDIS_URL: `redis://127.0.0.1:${String(port)}`, EVERY_MS: '300' };
  say('a job every 300 ms, which takes 700 ms');
  const workers = await Promise.all(
    WORKERS.map((name) =>
      stage.worker(name, {
        program: new URL('main.ts', import.meta.url),
        environment,
        onLine: (line) => say(`${name}  ${line}`),
      }),
    ),
  );
  await Promise.all(workers.map((worker) => worker.printed(/^works$/)));
  const busy = await Promise.race(
    workers.map((worker) => worker.printed(/^makes the report$/).then(() => worker)),
  );
  await Promise.race(workers.map((worker) => worker.printed(/^skips/)));
  busy.signal('SIGTERM');
  say(`${busy.name} receives SIGTERM`);
  await busy.finished;
  const others = workers.filter((worker) => worker !== busy);
  await Promise.race(others.map((worker) => worker.printed(/^has made the report$/)));
}
