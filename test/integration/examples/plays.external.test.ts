import { describe, expect } from 'vitest';
import { installed, needs, POSTGRES, REDIS, type Requirement } from '../../support/conditions.ts';
import { runExample } from './playing.ts';

/** Defines a test that runs the example and passes its output to `check`. */
function testExample(
  example: string,
  requirement: Requirement,
  check: (output: string) => void,
): void {
  describe.concurrent(example, () => {
    needs(requirement).test(
      'the example exits cleanly and prints the expected results',
      async ({ onTestFinished }) => {
        check(await runExample(example, onTestFinished));
      },
    );
  });
}

// With a lock and a fencing token, a sale never gives out more coupons than it has.
testExample('coupons', POSTGRES, (output) => {
  expect(output).toMatch(/^naive\.ts +sold \d+: OVERSOLD by /m);
  expect(output).toMatch(/^locked\.ts +sold 40: not oversold$/m);
  expect(output).toMatch(/^locked\.ts, shop-1 frozen in mid-sale +sold \d+: OVERSOLD by /m);
  expect(output).toMatch(
    /^main\.ts, shop-1 frozen in mid-sale +sold 40: not oversold; \d+ late writes? refused/m,
  );
});

// Only one process recomputes an expired cache entry.
testExample('cache', REDIS, (output) => {
  const made = [...output.matchAll(/^(\w+\.ts, [\w ]+?) {2,}.* reports made: (\d+)$/gm)];
  expect(made.map(([, what, times]) => [what, Number(times)])).toEqual([
    // Without a lock, every request that arrives before the entry is cached recomputes the entry.
    ['naive.ts, nothing cached', expect.toSatisfy((times: number) => times > 1)],
    ['naive.ts, expired', expect.toSatisfy((times: number) => times > 1)],
    ['main.ts, nothing cached', 1],
    ['main.ts, fresh', 0],
    ['main.ts, stale', 1],
    ['main.ts, stale', 1],
  ]);
  expect(output).toMatch(
    /^pod-5 resumes, and its write is rejected: the cache has the report that pod-[1-4] has made$/m,
  );
});

// One replica runs the database migrations. If that replica dies, a second replica continues the migrations.
testExample('migration', POSTGRES, (output) => {
  expect(output).toMatch(/^replica-1 {2}IS KILLED in the middle$/m);
  const migrating = [...output.matchAll(/^(replica-\d) {2}version (\d): /gm)];
  const versions = (name: string | undefined): string[] => {
    return migrating.filter(([, who]) => who === name).map(([, , version = '']) => version);
  };
  expect(versions('replica-1')).toEqual(['0', '1', '2']);
  const [next, ...others] = new Set(
    migrating.map(([, who]) => who).filter((who) => who !== 'replica-1'),
  );
  expect(others).toEqual([]);
  expect([...new Set(versions(next))]).toEqual(['2', '3']);
  expect(output).toMatch(/^1000 customers have a key, which was filled in 1000 times$/m);
  expect(output).toMatch(/^replica-5 did not need the lock$/m);
});

// Each day gets exactly one report, even if Pods are killed or frozen.
testExample('scheduled-job', POSTGRES, (output) => {
  expect(output).toMatch(/^pod-1 {2}IS KILLED in the middle$/m);
  expect(output).toMatch(/^pod-2 {2}IS FROZEN in the middle$/m);
  expect(output).toMatch(/^pod-2 {2}is too late: the report already exists$/m);
  const days = [...output.matchAll(/^pod-\d {2}adds up the day until (.*)$/gm)];
  const [killed, frozen, written] = days.map(([, day]) => day);
  expect([frozen, written]).toEqual([killed, killed]);
  const [, ...numbers] =
    /^(\d+) days have (\d+) reports, with (\d+) of (\d+) sales$/m.exec(output) ?? [];
  const [count, reports, told, sales] = numbers.map(Number);
  expect(count).toBeGreaterThanOrEqual(4);
  expect({ reports, told }).toEqual({ reports: count, told: sales });
});

// Each invoice is sent once, although a frozen process repeats a request.
testExample('send-once', POSTGRES, (output) => {
  expect(output).toMatch(/^pod-1 {2}IS FROZEN in the middle$/m);
  expect(output).toMatch(/^pod-2 {2}sends invoice 2$/m);
  expect(output).toMatch(/^pod-1 {2}stops: a later holder has invoice 2$/m);
  expect(output).toMatch(/^5 invoices, 6 requests, 5 e-mails$/m);
});

// No money is lost between two databases, even if a process is killed or frozen.
testExample('transfer', POSTGRES, (output) => {
  expect(output).toMatch(/^naive\.ts, .* killed halfway +390 of 400: \w+\/\d HAS 10 TOO LITTLE$/m);
  const completed = '400 of 400: each account is right; completed by another';
  expect(output).toMatch(new RegExp(`^main\\.ts, .* killed halfway +${completed}$`, 'm'));
  expect(output).toMatch(
    new RegExp(`^main\\.ts, .* frozen halfway +${completed}; late write refused$`, 'm'),
  );
});

// Each order is sent once and in sequence, while consumers start, stop, freeze and crash.
testExample('sharded-consumer', POSTGRES, (output) => {
  for (const [name, fate] of [
    ['consumer-3', 'FROZEN'],
    ['consumer-4', 'KILLED'],
  ] as const) {
    const [, order = ''] =
      new RegExp(`^${name} comes, and IS ${fate} with order (\\d+) in hand$`, 'm').exec(output) ??
      [];
    const sender = new RegExp(`^(consumer-\\d) sends order ${order}$`, 'm').exec(output)?.[1];
    expect(sender).toMatch(/^consumer-[123]$/);
    expect(sender).not.toBe(name);
  }
  expect(output).toMatch(/^consumer-3 resumes, and its write is rejected$/m);
  expect(output).toMatch(/^(\d+) orders, \1 parcels, 0 out of order$/m);
});

// A repeating job is skipped while another worker is still running it. A worker that shuts down finishes its job first.
testExample('bullmq', REDIS, (output) => {
  expect(output).toMatch(/^worker-\d {2}skips a job: another one still runs$/m);
  const [, told = ''] = /^(worker-\d) receives SIGTERM$/m.exec(output) ?? [];
  const makers = [...output.matchAll(/^(worker-\d) {2}has made the report$/gm)];
  expect(makers.map(([, name]) => name)).toContain(told);
  expect(makers.some(([, name]) => name !== told)).toBe(true);
});

// A plain Node.js leader hands its queue over to a NestJS replica.
testExample('leader-queue', REDIS, (output) => {
  expect(output).toMatch(/^node {2}has shipped order 1$.*^nest {2}has shipped order 2$/ms);
  expect(output).toMatch(/^2 jobs completed, 0 failed$/m);
});

// One replica runs the Prisma migrations, and afterwards all replicas serve requests.
testExample('prisma', POSTGRES, (output) => {
  expect(output.match(/runs prisma migrate deploy$/gm)).toHaveLength(1);
  expect(output.match(/^replica-\d {2}serves$/gm)).toHaveLength(3);
  expect(output).toMatch(/^2 migrations were applied$/m);
});

// A Python program uses the sidecar, so that only one Pod works at a time. The work fails over to a second Pod.
testExample('sidecar', installed('python3'), (output) => {
  const reports = [...output.matchAll(/^(reports-\d) program: sends the report of ([\d.]+)$/gm)];
  const times = (name: string): number[] =>
    reports.filter(([, who]) => who === name).map(([, , at]) => Number(at));
  const [first, second] = [times('reports-1'), times('reports-2')];
  expect(first.length).toBeGreaterThan(0);
  expect(second.length).toBeGreaterThan(0);
  // The second Pod must not start until about 5 s after the first Pod's last output. The first Pod may trust the last
  // response of its sidecar for those 5 s.
  expect(Math.min(...second)).toBeGreaterThan(Math.max(...first) + 4.9);
});
