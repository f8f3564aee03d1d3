import type { Cluster, User } from '@kubernetes/client-node';
// Import only the parsers that `KubeConfig.loadFromString()` uses. The package's entry point would also load all
// generated API clients. This file is not public API, so package.json pins the exact version.
import { newClusters, newUsers } from '@kubernetes/client-node/dist/config_types.js';
import type { KubeconfigContext } from './kubeconfig-context.ts';
import { flag, isFields, text, type Fields } from './kubeconfig-fields.ts';

/** Parses a validated cluster with client-node, and adds the fields that client-node drops. */
export function parseCluster(fields: Fields): KubeconfigContext['cluster'] {
  const [cluster] = newClusters([{ name: 'cluster', cluster: plainValues(fields) }]) as [Cluster];
  return {
    ...cluster,
    // Keep the server address exactly as written, because the address is passed to exec plugins. client-node would
    // remove a trailing slash.
    server: text(fields, 'server') ?? cluster.server,
    extensions: fields.extensions,
    disableCompression: flag(fields, 'disable-compression'),
  };
}

/** Parses a validated user with client-node, and adds the fields that client-node drops. */
export function parseUser(fields: Fields): Pick<KubeconfigContext, 'user' | 'impersonation'> {
  // Drop `token-file`: kubectl ignores that key, but client-node would read the file.
  const entry = { name: 'user', user: { ...plainValues(fields), 'token-file': undefined } };
  const [user] = newUsers([entry]) as [User];
  const impersonation = Object.entries(fields).filter(([key]) => /^as(-|$)/.test(key));
  return {
    user: { ...user, tokenFile: text(fields, 'tokenFile') },
    impersonation: Object.fromEntries(impersonation),
  };
}

/** Converts YAML scalars to the strings and booleans that client-node expects. Empty values become undefined. */
function plainValues(fields: Fields): Fields {
  const plain = (key: string): unknown => {
    if (key === 'insecure-skip-tls-verify') return flag(fields, key);
    return isFields(fields[key]) ? fields[key] : text(fields, key);
  };
  return Object.fromEntries(Object.keys(fields).map((key) => [key, plain(key)]));
}
