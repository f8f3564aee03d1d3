import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { startDatabase } from '../stage/database.ts';
import { say, type Stage } from '../stage/stage.ts';
import type { Fault, Worker } from '../stage/worker.ts';

/** A Pod prints this text after it has claimed the invoice and before it sends the invoice. */
const MIDDLE = 'sends invoice 2';

export async function play(stage: Stage): Promise<void> {
  const database = await startDatabase(stage);
  const mail = await startMail(stage);
  const pod = (name: string, signal?: Fault['signal']): Promise<Worker> =>
    stage.worker(name, {
      program: new URL('main.ts', import.meta.url),
      environment: { DATABASE_URL: database.url, MAIL_URL: mail.url },
      fault: signal && { after: MIDDLE, signal },
      onLine: (line) => say(`${name}  ${line}`),
    });

  await database.run(new URL('schema.sql', import.meta.url));
  const frozen = await pod('pod-1', 'SIGSTOP');
  await frozen.printed(new RegExp(MIDDLE));
  say('pod-1  IS FROZEN in the middle');
  const next = await pod('pod-2');
  await next.finished;
  say('pod-1  resumes');
  frozen.signal('SIGCONT');
  await frozen.finished;
  const { rows } = await database.client.query('select from invoice where sent_at is not null');
  const asked = [...mail.requestCounts.values()].reduce((sum, times) => sum + times, 0);
  say(
    `${String(rows.length)} invoices, ${String(asked)} requests, ${String(mail.requestCounts.size)} e-mails`,
  );
}

/** Simulates a mail service that supports idempotency keys. */
async function startMail(
  stage: Stage,
): Promise<{ url: string; requestCounts: Map<string, number> }> {
  const requestCounts = new Map<string, number>();
  const server = createServer((request, response) => {
    const key = String(request.headers['idempotency-key']);
    requestCounts.set(key, (requestCounts.get(key) ?? 0) + 1);
    request.resume();
    // Disable keep-alive: a process that was frozen for a long time would reuse a closed connection.
    response.setHeader('connection', 'close').end('{}');
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  stage.use(server);
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${String(port)}/emails`, requestCounts };
}
