/** Before Kubernetes 1.34, an API server can crash if it compiles CEL variables while it evaluates others. */
import { describe, expect, test } from 'vitest';
import { manifestsOf } from '../../../harness/docs/manifests.ts';
import { render } from '../../../harness/helm/helm.ts';
import type { Manifest } from '../../../harness/helm/manifests.ts';
import { useTools } from './fixture.ts';

/** The limit of all annotations of an object. A client-side apply stores the whole manifest in one. */
const MAX_ANNOTATION_BYTES = 256 * 1_024;
/** Room for the annotations of users and their tools. */
const SPARE_BYTES = 16 * 1_024;
/** These values select all policies that such a server supports, except the guard, and their longest expressions. */
const VALUES = ['--set', 'operator.namespaces={billing},operator.jobLocks=false'];

useTools();

function policiesOf(manifests: readonly Manifest[]): Manifest[] {
  return manifests.filter(({ kind }) => kind === 'ValidatingAdmissionPolicy');
}

function namesWithVariables(manifests: readonly Manifest[]): string[] {
  return policiesOf(manifests)
    .filter(({ spec }) => /\bvariables[."]/.test(JSON.stringify(spec)))
    .map(({ metadata }) => metadata.name);
}

describe.for<[string, () => Promise<Manifest[]> | Manifest[]]>([
  ['the default chart on 1.30', () => render('--kube-version', '1.30.0')],
  [
    'the chart with other values on 1.33',
    () => render('--kube-version', '1.33.9-eks-1', ...VALUES),
  ],
  ['deploy/', () => manifestsOf('deploy/*.yaml')],
])('the policies of %s', ([, load]) => {
  test('have no variables', async () => {
    const manifests = await load();
    expect(policiesOf(manifests).length).toBeGreaterThan(10);
    expect(namesWithVariables(manifests)).toEqual([]);
  });

  test('fit into the annotation of kubectl apply', async () => {
    for (const policy of policiesOf(await load())) {
      // Go's encoder escapes these characters.
      const json = JSON.stringify(policy).replaceAll(/[<>&]/g, '\\u0000');
      expect(Buffer.byteLength(json), policy.metadata.name).toBeLessThan(
        MAX_ANNOTATION_BYTES - SPARE_BYTES,
      );
    }
  });
});

test('the policies keep their variables from Kubernetes 1.34 on', async () => {
  const manifests = await render('--kube-version', '1.34.0-gke.1');
  expect(namesWithVariables(manifests)).toContain('leasehold-pod-lock-manifest');
});

test('the guard reads its variables only through dyn, and has declared each one before', () => {
  const policies = policiesOf(manifestsOf('deploy/guard*/*.yaml'));
  const namesIn = (part: unknown): string[] =>
    JSON.stringify(part).match(/(?<=dyn\(variables\)\.)\w+/g) ?? [];
  expect(namesIn(policies)).toContain('me');
  expect(JSON.stringify(policies).match(/\bvariables\.\w+/g)).toBeNull();
  // The API server cannot check the names behind dyn.
  for (const { spec } of policies) {
    const { variables = [], ...rules } = spec as { variables?: { name: string }[] };
    const declared: string[] = [];
    for (const variable of variables) {
      expect(declared).toEqual(expect.arrayContaining(namesIn(variable)));
      declared.push(variable.name);
    }
    expect(declared).toEqual(expect.arrayContaining(namesIn(rules)));
  }
});
