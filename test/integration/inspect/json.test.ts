import { beforeAll, describe, expect, test } from 'vitest';
import { fieldsFrom } from '../../../harness/docs/tables.ts';
import { useSharedFixture } from '../../support/fixture.ts';
import type { Lease } from '../../../src/protocol/lease.ts';

const fixture = useSharedFixture();
const PAGE = 'docs/reference/cli-json.md';
/** `ITEM` lists the fields that every list item has. `RESULT` lists the fields that every command result has. */
const ITEM = ['kind', 'namespace', 'name', 'lease'];
const RESULT = ['apiVersion', 'kind', 'namespace'];

type Document = Record<string, unknown>;

/** Checks that the output has exactly the documented fields, so that a renamed or undocumented field fails the test. */
function expectFields(documents: readonly object[], documented: readonly string[]): void {
  const found = new Set(documents.flatMap((document) => Object.keys(document)));
  expect([...found].sort()).toEqual([...new Set(documented)].sort());
}

function make(name: string, metadata: object, spec: Lease['spec'] = {}): Promise<Lease> {
  return fixture().create({ metadata: { name, ...metadata }, spec });
}

function json(code: number, ...words: readonly string[]): Promise<Document> {
  return fixture().json(code, ...words);
}

const now = (): string => new Date().toISOString().replace('Z', '000Z');
const labels = (role: string): object => ({ labels: { 'leasehold.dev/role': role } });

async function makeSession(name: string): Promise<string> {
  const times = { leaseDurationSeconds: 3_600, renewTime: now() };
  const { metadata } = await make(name, labels('session'), { holderIdentity: 'worker', ...times });
  return `v=1 session=${name} uid=${metadata.uid ?? ''} ttl=3600 mode=exclusive`;
}

beforeAll(async () => {
  const holder = await makeSession('holder-1');
  const waiter = await makeSession('waiter-1');
  const annotations = {
    'holder.leasehold.dev/0a-1': holder,
    'queue.leasehold.dev/0b-1': `${waiter} seen=1`,
  };
  await make('invoices', { ...labels('lock'), annotations }, { holderIdentity: 'holder-1' });
  const plan = '{"v":1,"everyMs":60000,"atMostMs":1000,"atLeastMs":0,"catchUp":"skip"}';
  const job = { annotations: { 'schedule.leasehold.dev/plan': plan } };
  await make('nightly', { ...labels('state'), ...job });
  const times = { renewTime: now(), leaseDurationSeconds: 3_600 };
  await make('controller', {}, { holderIdentity: 'leader', acquireTime: now(), ...times });
  await make('heartbeat', {}, { holderIdentity: 'somebody', ...times });
});

describe('docs/reference/cli-json.md documents every JSON field of', () => {
  test('ls and describe', async () => {
    const list = await json(0, 'ls', '--kind', 'all');
    expectFields([list], fieldsFrom(PAGE, '`List`'));
    const items = list.items as Document[];
    for (const kind of ['Lock', 'Election', 'Schedule', 'Session', 'Other']) {
      const ofKind = items.filter((item) => item.kind === kind);
      expectFields(ofKind, [...ITEM, ...fieldsFrom(PAGE, `| \`${kind}\` `)]);
    }
    const [lock] = items.filter(({ kind }) => kind === 'Lock');
    const entries = [lock?.holders, lock?.queue].flat() as Document[];
    expectFields(entries, fieldsFrom(PAGE, '| an entry '));
    const described = await json(0, 'describe', 'invoices');
    const around = ['apiVersion', 'serverTime', 'nodes', 'events'];
    expectFields([described], [...Object.keys(lock ?? {}), ...around]);
  });

  test('ls --deadlocks', { tags: 'long' }, async () => {
    const [one, other] = [await makeSession('one-1'), await makeSession('other-1')];
    const annotations = (holder: string, waiter: string, id: string): object => ({
      [`holder.leasehold.dev/0c-${id}`]: holder,
      [`queue.leasehold.dev/0d-${id}`]: `${waiter} seen=1 since=2026-11-21T09:30:09Z`,
    });
    await make('left', { ...labels('lock'), annotations: annotations(one, other, '1') });
    await make('right', { ...labels('lock'), annotations: annotations(other, one, '2') });
    const list = await json(0, 'ls', '--deadlocks');
    const [deadlock] = list.items as Document[];
    expectFields([deadlock ?? {}], fieldsFrom(PAGE, '| `Deadlock` '));
    expect(deadlock).toMatchObject({ proof: 'possible' });
    expectFields(deadlock?.members as Document[], fieldsFrom(PAGE, '| a member '));
    const { output } = await fixture().run('ls', '--deadlocks');
    expect(output).toMatch(/^DEADLOCK .*\n1 +possible +(one|other)-1 /);
    expect((await fixture().run('ls', '--deadlocks', '--kind', 'lock')).code).toBe(64);
  });

  test('watch', async () => {
    const watching = fixture().start('watch', '-o', 'json');
    await watching.printedToStderr(/^leasehold: watching /);
    await makeSession('watched-1');
    const [line] = await watching.printed(/^.*session-began.*$/m);
    await watching.end('SIGINT');
    expectFields([JSON.parse(line) as Document], fieldsFrom(PAGE, '`Change`'));
  });

  test('release and revoke', async () => {
    const released = await json(0, 'release', 'invoices', '--force', '--yes');
    expectFields([released], [...RESULT, ...fieldsFrom(PAGE, '`release` (`kind: Release`)')]);
    const revoked = await json(0, 'revoke', 'waiter-1', '--now', '--yes');
    expectFields([revoked], [...RESULT, ...fieldsFrom(PAGE, '`revoke` (`kind: Revocation`)')]);
  });

  test('resign', async () => {
    const asked = await json(76, 'resign', 'controller', '--yes', '--timeout', '300ms');
    expect(asked).toMatchObject({ result: 'still-leads', renewedSince: false });
    const forced = await json(0, 'resign', 'controller', '--yes', '--force');
    const documented = fieldsFrom(PAGE, '`resign` (`kind: Resignation`)');
    expectFields([asked, forced], [...RESULT, ...documented]);
  });

  test('doctor', { tags: 'long' }, async () => {
    // Ignore the exit code, which depends on the findings.
    const { output } = await fixture().run('doctor', '-o', 'json');
    const diagnosis = JSON.parse(output) as { findings: Document[] };
    const documented = fieldsFrom(PAGE, '`doctor` (`kind: Diagnosis`)');
    expectFields([diagnosis], ['apiVersion', 'kind', ...documented]);
    const parts = ['check', 'level', 'message', 'remedy', 'data'];
    expectFields(diagnosis.findings, parts);
  });
});
