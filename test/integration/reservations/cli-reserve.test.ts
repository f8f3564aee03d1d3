import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { load } from 'js-yaml';
import { expect, onTestFinished, test } from 'vitest';
import { applicationRules } from '../../../harness/cluster/application.ts';
import type { Method } from '../../../harness/cluster/client.ts';
import { leasePath } from '../../../harness/cluster/helpers.ts';
import { fieldsFrom } from '../../../harness/docs/tables.ts';
import { Program, type Finished } from '../../../harness/process/program.ts';
import type { Finding } from '../../../src/admin/commands/doctor/finding.ts';
import type { LockView } from '../../../src/inspect/views.ts';
import {
  RESERVATION_LABEL,
  RESERVED_ANNOTATION,
  ROLE_LABEL,
  type Lease,
} from '../../../src/protocol/lease.ts';
import { isEndless } from '../../../src/protocol/reservation.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();
const OWNER = 'alice@example.com';
const LONG = { tags: 'long' };

const reserve = (...flags: readonly string[]): Promise<Finished> =>
  fixture().run('reserve', 'staging', '--owner', OWNER, ...flags);

/** Runs the command of leasehold that this text advises. */
function carryOut(verb: string, text = ''): Promise<Finished> {
  const command = new RegExp(`leasehold (${verb} .* --kubeconfig .*)$`, 'm').exec(text)?.[1];
  expect(command, text).toBeDefined();
  return Program.start(command?.split(' ') ?? [], {}).finished;
}

async function sessionName(): Promise<string> {
  return (await fixture().mustLease('staging')).spec?.holderIdentity ?? '';
}

async function doctorNotes(): Promise<Finding[]> {
  const { output } = await fixture().run('doctor', '-o', 'json');
  const { findings } = JSON.parse(output) as { findings: Finding[] };
  return findings.filter(({ check }) => check === 'reservations');
}

test('exec names the reservation for which it waits, and runs after the advised unreserve', async () => {
  const { output: token, ...rest } = await reserve('--reason', 'demo');
  expect(rest).toMatchObject({ code: 0, errors: '' });
  const session = await sessionName();
  const waiter = fixture().start('exec', 'staging', '--', 'printenv', 'LEASEHOLD_FENCE');
  await waiter.printedToStderr(/reservation of alice@example.com \("demo"\) for \d.*\n/);
  expect(await carryOut('unreserve', waiter.errors)).toMatchObject({ code: 0, output: '' });
  expect(BigInt((await waiter.finished).output)).toBeGreaterThan(BigInt(token));
  expect(await fixture().lease(session)).toBeUndefined();
});

test.for([
  ['an event', ['exec', 'Nightly Report', '--', 'true']],
  ['a failed try', ['exec', 'Nightly Report', '--try', '--', 'true']],
  ['an error', ['exec', 'Nightly Report', '--timeout', '5s', '--', 'true']],
  ['a failed reservation', ['reserve', 'Nightly Report', '--owner', 'bob', '--try']],
] as const)(
  'the command in %s works in a shell, with names that need quotes, and with --context',
  LONG,
  async ([source, [verb, ...words]]) => {
    const owner = "Ann's run: leasehold ls";
    await fixture().run('reserve', 'Nightly Report', '--owner', owner);
    const config = load(fixture().cluster.kubeconfig()) as { contexts: object[] };
    const contexts = [{ ...config.contexts[0], name: 'prod eu' }];
    // Without a current context, only a command with `--context` finds the cluster.
    const file = await fixture().file(
      JSON.stringify({ ...config, contexts, 'current-context': '' }),
    );
    const flags = ['--kubeconfig', file, '--context', 'prod eu', '-n', fixture().namespace];
    const blocked = fixture().start(verb, ...flags, ...words);
    await blocked.printedToStderr(/has finished, run: .*\n/);
    if (source !== 'an event') await blocked.finished;
    const advice = blocked.errors.trimEnd().split('\n').at(-1) ?? '';
    const [, command = ''] = advice.split('has finished, run: leasehold ');
    const split = await Program.spawn('sh', ['-c', String.raw`printf '%s\n' ${command}`], {})
      .finished;
    const unreserved = await Program.start(split.output.trimEnd().split('\n'), {}).finished;
    expect(unreserved.code, unreserved.errors).toBe(0);
    await blocked.finished;
    expect((await fixture().run('exec', 'Nightly Report', '--try', '--', 'true')).code).toBe(0);
  },
);

test('a second reserve prints the same token, and another owner cannot unreserve', async () => {
  const { output } = await reserve();
  const other = await fixture().run('unreserve', 'staging', '--owner', 'bob');
  expect(other.code).toBe(0);
  expect(other.errors).toContain('bob has not reserved lock staging');
  const again = await reserve('--try');
  expect(again).toMatchObject({ code: 0, output });
  expect(again.errors).toContain('runs with the same owner do not exclude each other');
});

test('each way to give up has its exit code, and leaves the queue', LONG, async () => {
  await reserve();
  const start = (...flags: string[]) =>
    fixture().start('reserve', 'staging', '--owner', 'bob', ...flags);
  const tried = await start('--try').finished;
  expect(tried).toMatchObject({ code: 75, output: '' });
  expect(tried.errors).toContain(`reservation of ${OWNER}`);
  for (const timeout of ['0s', '1s'])
    expect(await start('--timeout', timeout).finished).toMatchObject({ code: 76, output: '' });
  const [terminated, cancelled] = [start(), start()];
  await expect.poll(() => fixture().waiters('staging')).toBe(2);
  expect(await terminated.end()).toMatchObject({ code: 143, output: '' });
  await fixture().run('unreserve', 'staging', '--owner', 'bob');
  expect(await cancelled.finished).toMatchObject({ code: 79, output: '' });
  expect(await fixture().waiters('staging')).toBe(0);
});

/** Returns a kubeconfig for a proxy that rejects the one request after the conversion. */
async function failingAfterConversion(): Promise<string> {
  const { cluster, file } = fixture();
  let isConverted = false;
  const proxy = createServer((request, response) => {
    void (async () => {
      const { method, url = '' } = request;
      const sent = method === 'GET' ? undefined : await json(request);
      const { status, body } = isConverted
        ? { status: 400, body: { kind: 'Status', code: 400, reason: 'BadRequest' } }
        : await cluster.request(method as Method, url, sent);
      isConverted = method === 'PUT' && !url.includes('dryRun') && isEndless(sent as Lease);
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    })();
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const { port } = proxy.address() as AddressInfo;
  return file(cluster.kubeconfig().replace(cluster.url, `http://127.0.0.1:${port}`));
}

test('after an unknown outcome, the advised command ends the reservation', LONG, async () => {
  const { errors, ...rest } = await reserve(
    '--try',
    '--kubeconfig',
    await failingAfterConversion(),
  );
  expect(rest, errors).toMatchObject({ code: 69, output: '' });
  expect(errors).toContain('it is unknown whether lock staging is now reserved');
  expect((await carryOut('unreserve', errors)).errors).toContain('has released lock staging');
});

test.for([
  [['reserve', '--owner', ''], 'check that the variable is set'],
  [['unreserve', '--owner', ' '], 'check that the variable is set'],
  [['reserve', '--owner', '--try'], 'check that it is set'],
  [['reserve', '--owner=--try'], 'check that the variable is set'],
  [['reserve', '--owner', 'a'.repeat(245)], 'at most 244 characters'],
  [['reserve', '--owner', 'a', '--permits', '0'], '--permits'],
] as const)('a wrong flag is a usage error (%#)', LONG, async ([[command, ...flags], message]) => {
  const { code, errors } = await fixture().run(command, 'staging', ...flags);
  expect(code).toBe(64);
  expect(errors).toContain(message);
});

test('the session of a reservation does not belong to the Pod that made it', LONG, async () => {
  const { namespace } = fixture();
  const { kubeconfig, uid } = await fixture().pod('step', 'ci', applicationRules());
  const pod = { KUBECONFIG: kubeconfig, POD_NAME: 'step', POD_UID: uid, POD_NAMESPACE: namespace };
  await Program.start(['reserve', 'staging', '--owner', 'ci', '-n', namespace], pod).finished;
  const { metadata } = await fixture().mustLease(await sessionName());
  expect(metadata.ownerReferences).toBeUndefined();
  expect(metadata.labels).toEqual({
    'leasehold.dev/role': 'session',
    'leasehold.dev/reservation': 'true',
  });
});

test('ls, describe and doctor show the owner, the reason and the age', LONG, async () => {
  const fencingToken = (await reserve('--reason', 'demo')).output.trim();
  const { output: table } = await fixture().run('ls');
  expect(table).toMatch(/^staging +alice@example.com +reserved /m);
  expect(table).toMatch(/ staging +alice@example.com +\d+\w+ +demo$/m);
  const reservation = { lock: 'staging', owner: OWNER, reason: 'demo', fencingToken };
  const view = await fixture().json<LockView>(0, 'describe', 'staging');
  expect(view).toMatchObject({ state: 'held', holders: [{ sessionState: 'live', reservation }] });
  expect(Object.keys(view.holders[0]?.reservation ?? {})).toEqual(
    fieldsFrom('docs/reference/cli-json.md', '| `reservation` '),
  );
  for (const name of ['staging', await sessionName()]) {
    expect((await fixture().run('describe', name)).output).toMatch(
      /Owner +alice@example.com\n *Reason +demo\n.*leasehold unreserve staging/s,
    );
  }
  const [note] = await doctorNotes();
  expect(note).toMatchObject({ level: 'info', data: { lock: 'staging', owner: OWNER } });
  const watch = fixture().start('watch', 'staging', '-o', 'json');
  await watch.printedToStderr(/watching/);
  await carryOut('unreserve', note?.remedy);
  await watch.printed(/"type":"released"/);
  await watch.end();
});

test(
  'release and revoke advise unreserve, and a forced release ends the session',
  LONG,
  async () => {
    await reserve();
    const session = await sessionName();
    const asked = await fixture().run('release', 'staging', '--ask', '--yes');
    expect(asked.code).toBe(81);
    const revoked = await fixture().run('revoke', session, '--dry-run');
    const forced = await fixture().run('release', 'staging', '--force', '--yes');
    for (const text of [asked.errors, revoked.output, forced.output])
      expect(text).toContain(`leasehold unreserve staging --owner ${OWNER}`);
    expect((await fixture().mustLease(session)).spec?.holderIdentity).toBe('');
  },
);

test('doctor reports the session of a deleted lock until it is revoked', LONG, async () => {
  await reserve();
  await fixture().deleteLease('staging');
  const [note] = await doctorNotes();
  expect(await carryOut('revoke', `${note?.remedy ?? ''} --yes`)).toMatchObject({ code: 0 });
  expect(await doctorNotes()).toEqual([]);
});

test.for([
  ['annotation', 'unreserve', { metadata: { annotations: { [RESERVED_ANNOTATION]: '{' } } }],
  ['ttl', 'unreserve', { spec: { leaseDurationSeconds: 86_400 } }],
  ['reservation-label', 'release', { metadata: { labels: { [RESERVATION_LABEL]: null } } }],
  ['role-label', 'release', { metadata: { labels: { [ROLE_LABEL]: null } } }],
] as const)(
  'after an edit of the kind %s, the %s that describe advises frees the lock',
  LONG,
  async ([edit, verb, patch]) => {
    const { cluster, namespace, run } = fixture();
    await reserve();
    await cluster.expect('PATCH', leasePath(namespace, await sessionName()), patch);
    const [holder] = (await fixture().json<LockView>(0, 'describe', 'staging')).holders;
    expect(holder?.editedReservation).toMatchObject({ edit, lock: 'staging', owner: OWNER });
    expect(Object.keys(holder?.editedReservation ?? {})).toEqual(
      fieldsFrom('docs/reference/cli-json.md', '| `editedReservation` '),
    );
    const declined = await run('release', 'staging');
    expect(declined.output).toContain(`this ends the reservation of ${OWNER}`);
    expect(declined.errors).toContain('a reservation cannot be asked to release a lock');
    const { output } = await run('describe', 'staging');
    const advice = verb === 'release' ? output.replace('--force', '--force --yes') : output;
    expect(await carryOut(verb, advice)).toMatchObject({ code: 0 });
    expect(await fixture().lease('staging')).toBeUndefined();
  },
);
