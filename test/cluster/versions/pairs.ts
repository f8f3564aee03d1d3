import { join } from 'node:path';
import { pinnedVersion } from '../../../harness/cluster/binaries.ts';

/** Releases of API servers before the one that all tests use, which is pinned in harness/cluster/go.mod. */
const OLDER_KUBERNETES = [
  '1.30.14',
  '1.31.14',
  '1.32.13',
  '1.33.13',
  '1.34.4',
  '1.35.12',
  '1.36.8',
];
/** On etcd 3.5 many clusters still run, and some of their API servers read it in other ways. */
const OLDER_ETCD = { version: '3.5.12', under: ['1.34', '1.36'] };
/** What k3s keeps its objects with. */
const KINE = { version: '0.17.6', under: ['1.36'] };

type StorageKind = 'etcd' | 'kine';

/** An API server and what it keeps its objects in. */
export interface Pair {
  /** Such as `1.36/etcd-3.5`. */
  readonly name: string;
  readonly kubernetes: string;
  readonly storage: { readonly kind: StorageKind; readonly version: string };
}

const clusterModule = join(import.meta.dirname, '../../../harness/cluster');

/** Every pair that leasehold is tested on, the oldest API server first. */
export async function allPairs(): Promise<readonly Pair[]> {
  const etcd = await pinnedVersion(join(clusterModule, 'etcd'), 'go.etcd.io/etcd/server/v3');
  const newest = await pinnedVersion(clusterModule, 'k8s.io/kubernetes');
  return [...OLDER_KUBERNETES, newest].flatMap((kubernetes) => {
    const minor = minorOf(kubernetes);
    return [
      pair(kubernetes, 'etcd', etcd),
      ...(OLDER_ETCD.under.includes(minor) ? [pair(kubernetes, 'etcd', OLDER_ETCD.version)] : []),
      ...(KINE.under.includes(minor) ? [pair(kubernetes, 'kine', KINE.version)] : []),
    ];
  });
}

function pair(kubernetes: string, kind: StorageKind, version: string): Pair {
  const storage = kind === 'kine' ? kind : `${kind}-${minorOf(version)}`;
  return { name: `${minorOf(kubernetes)}/${storage}`, kubernetes, storage: { kind, version } };
}

function minorOf(version: string): string {
  return version.split('.', 2).join('.');
}

/**
 * The pairs that these words name, in the order of the words; all of them for no words. `1.36` names each
 * pair of that API server.
 *
 * @throws TypeError for a word that names none
 */
export function choosePairs(pairs: readonly Pair[], words: readonly string[]): readonly Pair[] {
  if (words.length === 0) return pairs;
  const chosen = words.flatMap((word) => {
    const found = pairs.filter(({ name }) => name === word || name.startsWith(`${word}/`));
    if (found.length > 0) return found;
    const names = pairs.map(({ name }) => name).join(', ');
    throw new TypeError(`no pair is called ${word}; there are ${names}`);
  });
  return [...new Set(chosen)];
}
