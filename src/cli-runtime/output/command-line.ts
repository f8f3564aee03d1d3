import type { Command, Message } from '../../util/message.ts';
import { COMMAND_TABLE } from '../command-table.ts';
import { shellWord } from './escape.ts';

/**
 * Builds the shell commands that the CLI and the dashboard suggest to the user. Each command gets the connection flags
 * of this process, so that it targets the same cluster. It names the context even if no flag did, because people paste
 * commands into other terminals. This module also runs in the browser.
 */

/** The flags that select the cluster and the user. These are names and paths only, never credentials. */
export interface Connection {
  readonly kubeconfig?: string | undefined;
  readonly context?: string | undefined;
  readonly inCluster?: boolean | undefined;
  readonly cluster?: string | undefined;
  readonly user?: string | undefined;
  readonly as?: string | undefined;
  readonly asGroup?: string | readonly string[] | undefined;
  readonly asUid?: string | undefined;
  readonly requestTimeout?: string | undefined;
}

/** How the user started this process. */
export interface Invocation {
  /** `leasehold`, `npx leasehold` or `kubectl leasehold`. */
  readonly program: string;
  readonly connection: Connection;
}

type Key = Exclude<keyof Connection, 'inCluster'>;
type Flags = Readonly<Partial<Record<Key, string>>>;

const CLUSTER_FLAGS = {
  kubeconfig: '--kubeconfig',
  context: '--context',
  cluster: '--cluster',
  user: '--user',
  requestTimeout: '--request-timeout',
} as const;

/** The names of kubectl's connection flags. leasehold uses the same names. */
const KUBECTL_FLAGS: Required<Flags> = {
  ...CLUSTER_FLAGS,
  as: '--as',
  asGroup: '--as-group',
  asUid: '--as-uid',
};

const HELM_FLAGS: Flags = {
  kubeconfig: '--kubeconfig',
  context: '--kube-context',
  as: '--kube-as-user',
  asGroup: '--kube-as-group',
};

let current: Invocation = { program: 'leasehold', connection: {} };

export function invocation(): Invocation {
  return current;
}

export function setInvocation(changes: Partial<Invocation>): void {
  current = { ...current, ...changes };
}

/** A value in a command template. Each element of an array becomes a separate shell word. */
type Argument = string | readonly string[];

/**
 * Template tag for a leasehold or kubectl command. Quotes each argument and adds the connection flags.
 *
 * In a sentence, the command must follow a colon, and must end with a semicolon or at the end of the text. `wrapped()`
 * then recognizes the command and keeps it on one line, because a first line alone would run without the flags.
 */
export function cmd(literals: TemplateStringsArray, ...values: readonly Argument[]): string {
  const words = interpolate(literals, values);
  // A command that already has `--as` must not get a second set of impersonation flags.
  const impersonates = literals.some((text) => text.includes(' --as '));
  const flags = flagText(words[0], impersonates ? CLUSTER_FLAGS : KUBECTL_FLAGS);
  const text = render(words, flags);
  return text.replace(/^leasehold /, `${current.program} `);
}

/** Like {@link cmd}, for the command of a remedy. */
export function commandText(command: Command): string {
  const [program, ...words] = command;
  if (program !== 'leasehold' && program !== 'kubectl') return plainCommandText(command);
  const flags = flagText(program, words.includes('--as') ? CLUSTER_FLAGS : KUBECTL_FLAGS);
  return render(command.map(quoted), flags).replace(/^leasehold /, `${current.program} `);
}

/** Formats a message of the library for the user of this process. */
export function messageText({ text, suggestion }: Message): string {
  return suggestion ? `${suggestion.intro}: ${commandText(suggestion.command)}` : text;
}

/** Formats a command without connection flags, for readers other than the user of this process. */
export function plainCommandText(command: Command): string {
  return render(command.map(quoted), '');
}

/** Joins the quoted words of a command, and inserts the connection flags. */
function render(words: readonly string[], flags: string): string {
  const [program, verb = '', name = '', ...rest] = words;
  // The name is optional for `watch`, which is suggested only with `--server`.
  const hasName =
    COMMAND_TABLE.get(verb)?.takesOnlyName ?? (verb === 'watch' && rest[0] === '--server');
  // A name with a leading dash would be parsed as a flag, unless it follows `--`.
  if (program === 'leasehold' && hasName && /^(?:\$?')?-/.test(name)) {
    return `${[program, verb, ...rest].join(' ')}${flags} -- ${name}`;
  }
  // In `kubectl exec POD -- COMMAND`, the inner command uses the Pod's credentials. So the connection flags go before
  // `--`.
  const end = program === 'kubectl' ? words.indexOf('--') : -1;
  if (end === -1) return words.join(' ') + flags;
  return `${words.slice(0, end).join(' ')}${flags} -- ${render(words.slice(end + 1), '')}`;
}

/**
 * Like {@link cmd}, for Helm. Returns undefined if a connection flag has no Helm equivalent, because Helm might then
 * use another cluster or user.
 */
export function helmCmd(
  literals: TemplateStringsArray,
  ...values: readonly Argument[]
): string | undefined {
  const { cluster, user, asUid } = current.connection;
  if ((cluster ?? user ?? asUid) !== undefined) return undefined;
  return render(interpolate(literals, values), flagText('helm', HELM_FLAGS));
}

/** Returns the quoted words of a template. NUL can separate them, because quoting escapes that character. */
function interpolate(literals: readonly string[], values: readonly Argument[]): string[] {
  const words = (value: Argument = []): string => [value].flat().map(quoted).join('\0');
  return literals
    .map((literal, index) => literal.replaceAll(' ', '\0') + words(values[index]))
    .join('')
    .split('\0')
    .filter((word) => word !== '');
}

/** Formats the connection flags. The result has a leading space, unless it is empty. */
function flagText(program: string | undefined, flags: Flags): string {
  // kubectl and Helm have no such flag, but use the Pod's service account if their kubeconfig is empty.
  const inCluster = program === 'leasehold' ? ' --in-cluster' : ' --kubeconfig /dev/null';
  const others = (Object.entries(flags) as [Key, string][])
    .flatMap(([key, flag]) =>
      [current.connection[key] ?? []].flat().map((value) => ` ${flag} ${quoted(value)}`),
    )
    .join('');
  return current.connection.inCluster ? inCluster + others : others;
}

/** Quotes a shell word if necessary. Typical paths, selectors, email addresses and EKS context names stay unquoted. */
function quoted(value: string): string {
  return /^[\w./-][\w./:@=,-]*$/.test(value) ? value : shellWord(value);
}
