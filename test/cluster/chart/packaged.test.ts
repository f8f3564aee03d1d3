import { mkdtempDisposable, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { runHelm } from '../../../harness/helm/helm.ts';
import { packageChart } from '../../../scripts/release/chart.ts';
import { VERSION } from '../../../src/client/version.ts';

const repository = 'registry.example.com/leasehold';
const digest = `sha256:${'a'.repeat(64)}`;
const ownDigest = `sha256:${'b'.repeat(64)}`;
const released = `${repository}:${VERSION}@${digest}`;
let directory: string;
let archive: string;

beforeAll(async () => {
  const temporary = await mkdtempDisposable(join(tmpdir(), 'leasehold-packaged-'));
  directory = temporary.path;
  archive = await packageChart(runHelm, directory, { repository, digest });
  return () => temporary.remove();
});

function imagesIn(manifests: string): string[] {
  return [...new Set(manifests.match(/(?<=^ +image: ["']?)[^\s"']+/gm))];
}

test.each([
  ['lockServers[0].name=orders', released],
  [`image.repository=${repository},image.tag=${VERSION}`, released],
  ['image.registry=mirror.example.com', `mirror.example.com/${released}`],
  ['image.tag=patched', `${repository}:patched`],
  ['image.repository=own.example.com/leasehold', `own.example.com/leasehold:${VERSION}`],
  [`image.digest=${ownDigest}`, `${repository}:${VERSION}@${ownDigest}`],
])('with %s, the released chart runs %s', async (values, image) => {
  expect(imagesIn(await runHelm(['template', archive, '--set', values]))).toEqual([image]);
});

test('the plain manifests run the released image, and have no labels of Helm', async () => {
  const manifests = await readFile(join(directory, `leasehold-${VERSION}.yaml`), 'utf8');
  expect(imagesIn(manifests)).toEqual([released]);
  expect(manifests).not.toMatch(/helm\.sh\/[\w-]+:/);
});
