import { beforeAll, describe, expect, test } from 'vitest';
import type { Finding } from '../../../src/admin/commands/doctor/finding.ts';
import { LABEL_VALUES, type LabelledKind } from '../../../src/diagnosis/label-values.ts';
import { leasePath } from '../../../harness/cluster/helpers.ts';
import { chart } from '../../../harness/helm/helm.ts';
import { useTools } from './fixture.ts';
import { ChartCluster, leasehold } from './installed.ts';
import { rejection, untilRejected, type Texts } from './pod-locks/pods.ts';

const LABELS = (['Namespace', 'Lease'] as const).flatMap((kind) =>
  Object.entries<readonly string[]>(LABEL_VALUES[kind]).map(([key, known]) => ({
    kind,
    key,
    known,
  })),
);
const VALUES = [...new Set(LABELS.flatMap(({ known }) => known)), '', 'enforce', 'Enabled'];
/** The name of a Namespace and of a Lease in it. Both got unknown values before the chart was installed. */
const OLDER = 'older';
const PATHS = { Namespace: '/api/v1/namespaces', Lease: leasePath(OLDER) };

let site: ChartCluster;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  for (const kind of ['Namespace', 'Lease'] as const) {
    const labels = Object.fromEntries(Object.keys(LABEL_VALUES[kind]).map((key) => [key, 'yes']));
    await site.cluster.expect('POST', PATHS[kind], { metadata: { name: OLDER, labels } });
  }
  await site.helm('install', 'leasehold', chart);
  for (const { kind, key } of LABELS) {
    await untilRejected(site.cluster, 'POST', PATHS[kind], labelled({ [key]: 'yes' }));
  }
  return () => site[Symbol.asyncDispose]();
});

function labelled(labels: Texts): object {
  return { metadata: { name: 'new', labels } };
}

function rejectionOfUpdate(kind: LabelledKind, labels: object): Promise<string | undefined> {
  return rejection(site.cluster, 'PATCH', `${PATHS[kind]}/${OLDER}`, { metadata: { labels } });
}

async function doctor(...scope: readonly string[]): Promise<Finding[]> {
  const { output } = await leasehold(site.cluster.kubeconfigPath, 'doctor', ...scope, '-o', 'json');
  const { findings } = JSON.parse(output) as { findings: Finding[] };
  return findings.filter(({ check }) => check === 'labels');
}

describe.each(LABELS)('the label $key of a $kind', ({ kind, key, known }) => {
  test('accepts exactly the values that doctor knows', async () => {
    const accepted: string[] = [];
    for (const value of VALUES) {
      const message = await rejection(
        site.cluster,
        'POST',
        PATHS[kind],
        labelled({ [key]: value }),
      );
      if (message === undefined) accepted.push(value);
      else
        expect(message).toContain(`${key} has the unknown value "${value}": use ${known[0] ?? ''}`);
      expect(await rejectionOfUpdate(kind, { [key]: value })).toBe(message);
    }
    expect(accepted.sort()).toEqual(known.toSorted());
  });

  test('may keep an older value in an update, or be removed', async () => {
    expect(await rejectionOfUpdate(kind, { other: 'a' })).toBeUndefined();
    expect(await rejectionOfUpdate(kind, { [key]: null })).toBeUndefined();
  });
});

test('doctor reports each older value, and its commands correct them', async () => {
  const findings = await doctor('-n', OLDER);
  expect(findings).toMatchObject(
    LABELS.map(({ kind, key }) => ({ level: 'warning', data: { object: { kind }, label: key } })),
  );
  expect(await doctor('-A')).toEqual(findings);
  for (const { remedy = '' } of findings) {
    const [, value = '', command = ''] = /^use (\w+).*?: kubectl (.*)/.exec(remedy) ?? [];
    await site.kubectl(...command.replace('VALUE', value).split(' '));
  }
  expect(await doctor('-A')).toEqual([]);
});
