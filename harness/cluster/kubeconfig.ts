export interface KubeconfigUser {
  readonly token?: string;
  readonly certificate?: string;
  readonly key?: string;
}

/**
 * Returns a kubeconfig with one context for this cluster and user. The format is JSON, which is valid YAML, so every
 * client can read it and no YAML escaping is needed.
 */
export function kubeconfigOf(cluster: object, user: object): string {
  const name = 'leasehold-test';
  const kubeconfig = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name, cluster }],
    users: [{ name, user }],
    contexts: [{ name, context: { cluster: name, user: name } }],
    'current-context': name,
  };
  return `${JSON.stringify(kubeconfig, undefined, 2)}\n`;
}

export function renderKubeconfig(url: string, authority: string, user: KubeconfigUser): string {
  const { token, certificate, key } = user;
  return kubeconfigOf(
    { server: url, 'certificate-authority-data': encoded(authority) },
    { token, 'client-certificate-data': encoded(certificate), 'client-key-data': encoded(key) },
  );
}

function encoded(text: string | undefined): string | undefined {
  return text === undefined ? undefined : Buffer.from(text).toString('base64');
}
