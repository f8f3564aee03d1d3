import { say, type Stage } from '../stage/stage.ts';

const SERVES = /^serves at port (\d+)$/;

export async function play(stage: Stage): Promise<void> {
  for (const framework of ['express', 'fastify']) {
    await endDuringRequests(stage, framework, {});
    // The first request takes longer than the shutdown allows.
    await endDuringRequests(stage, framework, { TAKES_MS: '60000', FINISH_MS: '300' });
  }
}

/** Sends two requests that need the same lock, then sends SIGTERM while the first request holds the lock. */
async function endDuringRequests(
  stage: Stage,
  framework: string,
  environment: Readonly<Record<string, string>>,
): Promise<void> {
  const worker = await stage.worker(framework, {
    program: new URL(`${framework}.ts`, import.meta.url),
    environment: { ...environment, PORT: '0' },
    onLine: (line) => say(`${framework}  ${line}`),
  });
  const [, port = ''] = await worker.printed(SERVES);
  const request = async (): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${port}/invoices`, { method: 'POST' });
    return String(response.status);
  };
  const requests = [request(), request()];
  await worker.printed(/^sends an invoice$/);
  worker.signal('SIGTERM');
  await worker.printed(/^accepts no more requests$/);
  const late = await request().catch(() => 'refused');
  say(`requests: ${(await Promise.all(requests)).join(' and ')}, and a late one is ${late}`);
  await worker.finished;
}
