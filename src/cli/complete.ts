import { Command, type Option } from 'commander';
import type { Cluster } from '../kube/cluster.ts';
import type { Facts } from '../inspect/facts.ts';
import { commandFirst } from './command-first.ts';
import { addClusterOptions, type ClusterFlags } from '../cli-runtime/connection-options.ts';

/** Directives of the protocol that kubectl has for its plugins: whether names of files complete a word without offers. */
const FILES = ':0';
const NO_FILES = ':4';

/** The kinds of Leases that the first argument of a command names. */
const NAMED: Readonly<Record<string, readonly Facts['kind'][]>> = {
  exec: ['lock'],
  elect: ['election'],
  describe: ['lock', 'election', 'schedule', 'state', 'server', 'session'],
  watch: ['lock', 'election', 'schedule', 'state', 'session'],
  release: ['lock'],
  resize: ['lock'],
  resign: ['election'],
  revoke: ['session'],
  pause: ['schedule'],
  resume: ['schedule'],
  trigger: ['schedule'],
  server: ['server'],
};

interface Offer {
  readonly word: string;
  readonly about?: string;
}

/**
 * Completes the last one of these words of a command line, which may be empty.
 *
 * @returns a line `word<tab>description` for each offer, and last a directive
 */
export async function complete(program: Command, words: readonly string[]): Promise<string[]> {
  const last = words.at(-1) ?? '';
  const before = words.slice(0, -1);
  // After that comes the command that leasehold runs.
  if (before.includes('--')) return [FILES];
  // Of `--server=ord` only the value is completed.
  const [, flag, value] = /^(--[a-z-]+)=(.*)$/s.exec(last) ?? [];
  const current = value ?? last;
  const typed = flag === undefined ? before : [...before, flag];
  const offers = await offersFor(program, typed, last);
  if (!offers) return [FILES];
  // Names may contain anything, but the script reads lines.
  const fitting = offers.filter(({ word }) => word.startsWith(current) && !/\p{Cc}/u.test(word));
  return [...fitting.map(({ word, about }) => (about ? `${word}\t${about}` : word)), NO_FILES];
}

/**
 * Undefined for the name of a file.
 *
 * @param last - the word to complete
 */
async function offersFor(
  program: Command,
  typed: readonly string[],
  last: string,
): Promise<readonly Offer[] | undefined> {
  const [name = '', ...others] = commandFirst(typed);
  const hasCommand = name !== '' && !name.startsWith('-');
  const command = hasCommand
    ? program.commands.find((one) => one.name() === name)
    : addClusterOptions(new Command());
  if (!command) return [];
  const { flags, names, open } = parse(command, hasCommand ? others : typed);
  if (open) {
    if (open.long === '--namespace') return inCluster(flags, namespaces);
    if (open.long === '--server') return inCluster(flags, (cluster) => leases(cluster, ['server']));
    return open.argChoices?.map((word) => ({ word }));
  }
  if (last.startsWith('-')) {
    if (last.includes('=')) return [];
    return command.options.map(({ long, description }) => ({
      word: long ?? '',
      about: description,
    }));
  }
  if (!hasCommand) {
    return program.commands.map((one) => ({ word: one.name(), about: one.summary() }));
  }
  // The names of its locks are no Leases, and to ask for them takes too long.
  if (names > 0 || flags.server !== undefined) return [];
  const kinds = NAMED[name];
  if (kinds) return inCluster(flags, (cluster) => leases(cluster, kinds));
  return (command.registeredArguments[0]?.argChoices ?? []).map((word) => ({ word }));
}

/** What was typed so far: options with values, how many names, and the option that still needs its value. */
function parse(
  { options }: Command,
  words: readonly string[],
): {
  flags: ClusterFlags & { readonly server?: string };
  names: number;
  open: Option | undefined;
} {
  const flags: Record<string, string> = {};
  let names = 0;
  let open: Option | undefined;
  for (const word of words) {
    if (open) {
      flags[open.attributeName()] = word;
      open = undefined;
    } else if (word.startsWith('-')) {
      // `--flag=value`, or `-fvalue`.
      const [, flag = word, value] = /^(--[^=]+(?==)|-[^-](?=.))=?(.*)$/s.exec(word) ?? [];
      const option = options.find(({ short, long }) => flag === short || flag === long);
      if (option && value !== undefined) flags[option.attributeName()] = value;
      else if (option?.required) open = option;
    } else {
      names += 1;
    }
  }
  return { flags, names, open };
}

/** Offers nothing if the cluster cannot be asked. */
async function inCluster(
  flags: ClusterFlags,
  offers: (cluster: Cluster) => Promise<Offer[]>,
): Promise<readonly Offer[]> {
  try {
    const { openCluster } = await import('../kube/cluster.ts');
    return await offers(await openCluster(flags));
  } catch {
    return [];
  }
}

async function leases(cluster: Cluster, kinds: readonly Facts['kind'][]): Promise<Offer[]> {
  const { transport, clock, namespace } = cluster;
  const { listSnapshot } = await import('../inspect/list.ts');
  const { snapshot, chosen } = await listSnapshot(transport, clock, { namespace });
  return snapshot
    .withoutParts(chosen)
    .filter(({ kind }) => kinds.includes(kind))
    .map(({ name, kind }) => ({ word: name, about: kind === 'server' ? 'lock server' : kind }));
}

async function namespaces({ transport }: Cluster): Promise<Offer[]> {
  const outcome = await transport.request<{ items?: { metadata: { name: string } }[] }>({
    method: 'GET',
    path: '/api/v1/namespaces',
  });
  const items = outcome.kind === 'done' ? (outcome.body.items ?? []) : [];
  return items.map(({ metadata }) => ({ word: metadata.name }));
}
