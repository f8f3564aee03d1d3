import { expect, test } from 'vitest';
import { useWorld } from './use-world.ts';

const world = useWorld();

const SOURCES = [
  { serviceAccountToken: { path: 'token' } },
  { configMap: { name: 'kube-root-ca.crt' } },
];
const fieldOf = (name: string) => ({ fieldRef: { fieldPath: `metadata.${name}` } });
const NAMESPACE_FILE = { downwardAPI: { items: [{ path: 'namespace', ...fieldOf('namespace') }] } };
const DOWNWARD_API = ['name', 'uid', 'namespace'].map((name) => ({
  name: `POD_${name.toUpperCase()}`,
  valueFrom: fieldOf(name),
}));

let pods = 0;

/** Connects in a Pod with this volume as its service account. Returns the namespace and the warnings, or the error. */
async function connectWith(
  volume: object,
  options: object = {},
  env: object[] = [],
): Promise<string> {
  pods += 1;
  const name = `pod-${pods}`;
  const program = `
    const warnings = [];
    const onEvent = (event) => event.type === 'container-unknown' && warnings.push(event.warning);
    require('leasehold').connect({ ...${JSON.stringify(options)}, onEvent })
      .then(({ namespace }) => [namespace, ...warnings].join(': '), (error) => error.code + ': ' + error.message)
      .then((result) => console.log('result ' + result));
    setInterval(() => {}, 1000);`;
  const container = {
    name: 'main',
    image: world().surroundings.image,
    command: ['tini', '--', 'node', '-e', program],
    env,
    volumeMounts: [{ name: 'token', mountPath: '/var/run/secrets/kubernetes.io/serviceaccount' }],
  };
  await world().create('/api/v1', 'pods', {
    metadata: { name },
    spec: {
      serviceAccountName: 'application',
      automountServiceAccountToken: false,
      containers: [container],
      volumes: [{ name: 'token', ...volume }],
    },
  });
  const [line] = await world().logs.until(
    'the result',
    ({ pod, text }) => pod === name && text.startsWith('result '),
  );
  return line.text.slice('result '.length);
}

test('a token from a Secret causes a warning, until the downward API names the Pod', async () => {
  const annotations = { 'kubernetes.io/service-account.name': 'application' };
  await world().create('/api/v1', 'secrets', {
    type: 'kubernetes.io/service-account-token',
    metadata: { name: 'token', annotations },
  });
  await world().kubectl('wait', 'secret/token', '--for=jsonpath={.data.token}', '--timeout=240s');
  const volume = { secret: { secretName: 'token' } };
  expect(await connectWith(volume)).toContain('set POD_NAME, POD_UID and POD_NAMESPACE');
  expect(await connectWith(volume, {}, DOWNWARD_API)).toBe(world().namespace);
});

test('without the file namespace, connect() fails, and each remedy works', async () => {
  const { namespace } = world();
  const volume = { projected: { sources: SOURCES } };
  const unchecked = { checkPermissions: false };
  expect(await connectWith(volume)).toMatch(/^CONFIGURATION: .*has no file "namespace"/);
  expect(await connectWith(volume, { ...unchecked, namespace: 'default' })).toBe('default');
  expect(await connectWith(volume, { namespace })).toBe(namespace);
  expect(await connectWith({ projected: { sources: [...SOURCES, NAMESPACE_FILE] } })).toBe(
    namespace,
  );
});
