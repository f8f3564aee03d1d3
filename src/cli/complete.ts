import { Command, type Option } from 'commander';
import type { Cluster } from '../kube/cluster.ts';
import type { Facts } from '../inspect/facts.ts';
import { commandFirst } from './command-first.ts';
import { tokenize } from './tokenize.ts';
import { COMMAND_TABLE } from '../cli-runtime/command-table.ts';
import { addClusterOptions, type ClusterFlags } from '../cli-runtime/connection-options.ts';

/**
 * Directives of kubectl's completion protocol, printed as the last line of the output. With `:0`, the shell completes
 * file names if there are no suggestions. With `:4`, the shell never completes file names.
 */
const FILES = ':0';
const NO_FILES = ':4';

interface Suggestion {
  readonly word: string;
  readonly about?: string;
}

/**
 * Completes the last word of a command line. That word may be empty.
 *
 * @returns one line `word<tab>description` for each suggestion, followed by a directive
 */
export async function complete(program: Command, words: readonly string[]): Promise<string[]> {
  const last = words.at(-1) ?? '';
  const before = words.slice(0, -1);
  // The words after `--` belong to the child command.
  if (before.includes('--')) return [FILES];
  // In `--server=ord`, only the value is completed.
  const [, flag, value] = /^(--[a-z-]+)=(.*)$/s.exec(last) ?? [];
  const current = value ?? last;
  const typed = flag === undefined ? before : [...before, flag];
  const suggestions = await suggestionsFor(program, typed, last);
  if (!suggestions) return [FILES];
  // Skip names with control characters, because the completion script reads line by line.
  const matching = suggestions.filter(
    ({ word }) => word.startsWith(current) && !/\p{Cc}/u.test(word),
  );
  return [...matching.map(({ word, about }) => (about ? `${word}\t${about}` : word)), NO_FILES];
}

/**
 * Returns the suggestions, or undefined if the shell should complete a file name.
 *
 * @param last - the word to complete
 */
async function suggestionsFor(
  program: Command,
  typed: readonly string[],
  last: string,
): Promise<readonly Suggestion[] | undefined> {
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
  // The locks of a lock server are not completed: they are not Leases, and querying the server is too slow.
  if (names > 0 || flags.server !== undefined) return [];
  const kinds = COMMAND_TABLE.get(name)?.kinds;
  if (kinds) return inCluster(flags, (cluster) => leases(cluster, kinds));
  return (command.registeredArguments[0]?.argChoices ?? []).map((word) => ({ word }));
}

/**
 * Parses the words typed so far. Returns the option values, the number of positional arguments, and any option that
 * still needs a value.
 */
function parse(
  { options }: Command,
  words: readonly string[],
): {
  flags: ClusterFlags & { readonly server?: string };
  names: number;
  open: Option | undefined;
} {
  const tokens = tokenize(options, words);
  const flags: Record<string, string | true> = {};
  for (const {
    option,
    value,
    words: [, next],
  } of tokens) {
    // As in kubectl, `-n=billing` means `-n billing`.
    const text = next ?? value?.replace(/^=/, '');
    if (option && (text !== undefined || !option.required))
      flags[option.attributeName()] = text ?? true;
  }
  const last = tokens.at(-1);
  const open = last?.option?.required && last.value === undefined ? last.option : undefined;
  return { flags, names: tokens.filter(({ kind }) => kind === 'positional').length, open };
}

/** Reads suggestions from the cluster. Returns none if that fails. */
async function inCluster(
  flags: ClusterFlags,
  suggestions: (cluster: Cluster) => Promise<Suggestion[]>,
): Promise<readonly Suggestion[]> {
  try {
    const { openCluster } = await import('../kube/cluster.ts');
    return await suggestions(await openCluster(flags, { kubeconfig: 'follow' }));
  } catch {
    return [];
  }
}

async function leases(cluster: Cluster, kinds: readonly Facts['kind'][]): Promise<Suggestion[]> {
  const { transport, clock, namespace } = cluster;
  const { listLeases } = await import('../inspect/list.ts');
  const { Snapshot } = await import('../inspect/snapshot.ts');
  const { facts, at } = await listLeases(transport, clock, { namespace });
  return new Snapshot(facts, at)
    .withoutInternalLocks(facts)
    .filter(({ kind }) => kinds.includes(kind))
    .map(({ name, kind }) => ({ word: name, about: kind === 'server' ? 'lock server' : kind }));
}

async function namespaces({ transport }: Cluster): Promise<Suggestion[]> {
  const outcome = await transport.request<{ items?: { metadata: { name: string } }[] }>({
    method: 'GET',
    path: '/api/v1/namespaces',
  });
  const items = outcome.kind === 'done' ? (outcome.body.items ?? []) : [];
  return items.map(({ metadata }) => ({ word: metadata.name }));
}
