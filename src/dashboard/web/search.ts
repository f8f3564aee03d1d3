import { unlessThrown } from '../../util/errors.ts';
import type { Row } from '../shared/messages.ts';

/** A shorter name would occur in too many lines by chance, so it must be quoted or follow the word `lock`. */
const MIN_NAME_LENGTH_IN_LINE = 3;

/** The type before a name, as in `pod/web-0` or `lock:invoices`. */
const TYPE = /^(?:pods?|po|leases?(?:\.coordination\.k8s\.io)?|lock|election|job|session)[/:]/;
const ENDS_IN_NAME = /[\p{L}\p{N}._-]$/u;
const CONTINUES_NAME = /^(?:[\p{L}\p{N}_-]|[./:#@][\p{L}\p{N}])/u;
const ENDS_IN_WORD = /[\p{L}\p{N}]$/u;
const CONTINUES_WORD = /^[\p{L}\p{N}]/u;
/** What precedes the name of a lock in a message or a JSON line. */
const ENDS_IN_LOCK = /\block(?:[ =]"?|":\s*")$/;

/** A colour code of a terminal, also as a log or the clipboard may have mangled it. */
const COLOUR_CODE = /(?:\u001b|␛|\^\[|\\(?:u001b|x1b|033|e))\[[\d;]*m|\[\d[\d;]*m(?!])/gi;
/** The keys and the level of a log line, which say nothing about its subject. */
const LOG_SYNTAX =
  /[\w.]+=|"[\w.]+":|(?<![\w./-])(?:trace|debug|info|notice|warn|warning|error|critical|fatal|panic)(?![\w/-]|\.\w)/g;
/** The name in a row of `kubectl get pods`, which precedes the column READY. */
const POD_IN_ROW = /([a-z0-9.-]+)\s+\d+\/\d+(?:\s|$)/;

/** The searchable text of a row, in lower case. */
interface Fields {
  readonly isProcess: boolean;
  readonly name: string;
  readonly lease: string;
  /** The name and the Lease's name, with and without the namespace. */
  readonly fullNames: readonly string[];
  /** The other columns of the list. */
  readonly shown: string;
  readonly hidden: string;
  /** The words that may be names of Pods. */
  readonly parties: ReadonlySet<string>;
}

/**
 * Returns the rows that match a query, the best first. A query is a part of a name, a pasted log line, or a row of
 * `kubectl get pods`.
 */
export function search(rows: readonly Row[], query: string): readonly Row[] {
  const typed = query.trim();
  if (typed === '') return rows;
  const criteria = criteriaOf(withoutColours(typed).toLowerCase());
  return (
    rows
      .map((row) => ({ row, rank: criteria.findIndex((matches) => matches(fieldsOf(row))) }))
      .filter(({ rank }) => rank !== -1)
      // Names are case-sensitive. That of a process is generated, and so often matches by chance.
      .sort(
        (a, b) =>
          Number(b.row.name === typed) - Number(a.row.name === typed) ||
          a.rank - b.rank ||
          Number(a.row.kind === 'process') - Number(b.row.kind === 'process'),
      )
      .map(({ row }) => row)
  );
}

function withoutColours(line: string): string {
  return line.replaceAll(COLOUR_CODE, '').trim() || line;
}

/** Returns the ways in which a row can match, the best first. */
function criteriaOf(line: string): ((fields: Fields) => boolean)[] {
  const wanted = [...new Set([line, line.replace(TYPE, '')])];
  const isIn = (text: string): boolean => wanted.some((one) => text.includes(one));
  const pods = podNamesIn(line);
  const [, podOfRow = ''] = POD_IN_ROW.exec(line) ?? [];
  const message = line.replaceAll(LOG_SYNTAX, ' ');
  return [
    ({ fullNames }) => wanted.some((one) => fullNames.includes(one)),
    ({ name }) => wanted.some((one) => occurs(one, name, isWord)),
    ({ name }) => isIn(name),
    ({ name }) => occurs(name, line, isLockName),
    // The row of a Pod opens its process, as its name does.
    ({ isProcess, parties }) => isProcess && parties.has(podOfRow),
    ({ name, lease }) => mentions(message, name) || mentions(message, lease),
    ({ parties }) => pods.some((pod) => parties.has(pod)),
    ({ name, lease }) => mentions(line, name) || mentions(line, lease),
    ({ shown }) => isIn(shown),
    ({ hidden }) => isIn(hidden),
  ];
}

/** Whether `part` occurs in `text` at a position whose surroundings `fits` accepts. */
function occurs(
  part: string,
  text: string,
  fits: (before: string, after: string) => boolean,
): boolean {
  for (let at = text.indexOf(part); at !== -1 && part !== ''; at = text.indexOf(part, at + 1)) {
    if (fits(text.slice(0, at), text.slice(at + part.length))) return true;
  }
  return false;
}

function isWord(before: string, after: string): boolean {
  return !ENDS_IN_WORD.test(before) && !CONTINUES_WORD.test(after);
}

function isName(before: string, after: string): boolean {
  return !ENDS_IN_NAME.test(before) && !CONTINUES_NAME.test(after);
}

function isLockName(before: string, after: string): boolean {
  return ENDS_IN_LOCK.test(before) && !CONTINUES_NAME.test(after);
}

function mentions(line: string, name: string): boolean {
  if (line.includes(JSON.stringify(name))) return true;
  return name.length >= MIN_NAME_LENGTH_IN_LINE && occurs(name, line, isName);
}

/** Returns the words of a line that could be names of Pods: those with a hyphen, after `pod`, or before the column READY. */
function podNamesIn(line: string): string[] {
  const words = line.split(/[^a-z0-9.-]+/).map((word) => word.replace(/\.+$/, ''));
  const [, beforeReady] = POD_IN_ROW.exec(line) ?? [];
  return words.filter(
    (word, index) =>
      word === beforeReady || /[a-z0-9]-[a-z0-9]/.test(word) || words[index - 1] === 'pod',
  );
}

/** Returns the parts of a line that could be names of locks, the most likely first. */
export function lockNamesIn(pasted: string): string[] {
  const line = withoutColours(pasted);
  const [, quoted] = /"lock":\s*("(?:[^"\\]|\\.)*")/.exec(line) ?? [];
  const logged = quoted && unlessThrown(() => JSON.parse(quoted) as string);
  // Trailing punctuation is never part of a name.
  const words = line.split(/[^\p{L}\p{N}._/:@#-]+/u).map((word) => word.replace(/[.:/]+$/, ''));
  const named = words.filter((_, index) => words[index - 1] === 'lock');
  return [...(logged ? [logged] : []), line.replace(TYPE, ''), ...named, ...words];
}

const cache = new WeakMap<Row, Fields>();

function fieldsOf(row: Row): Fields {
  let fields = cache.get(row);
  if (fields === undefined) {
    const [name, lease] = [row.name.toLowerCase(), row.lease.toLowerCase()];
    const [who, terms] = [row.who.toLowerCase(), row.searchTerms.toLowerCase()];
    const [fullName, fullLease] = [`${row.namespace}/${name}`, `${row.namespace}/${lease}`];
    fields = {
      isProcess: row.kind === 'process',
      name,
      lease,
      fullNames: [name, lease, fullName, fullLease],
      shown: `${fullName}\n${who}`,
      hidden: `${fullLease}\n${terms}`,
      parties: new Set(`${who} ${terms}`.split(/[\s,/]+/).filter(Boolean)),
    };
    cache.set(row, fields);
  }
  return fields;
}
