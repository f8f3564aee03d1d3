/** Turns the results of the comparison into lines of text. */
import { wrapped } from '../../../src/cli-runtime/output/wrapped.ts';
import { counted } from '../../../src/util/text.ts';
import { kindOf, type Difference } from './facts.ts';

export interface Result {
  readonly program: string;
  readonly differences: readonly Difference[];
  /** Those of the checkout, whether or not the release has them too. */
  readonly violations: readonly string[];
}

interface Occurrence extends Difference {
  readonly program: string;
}

const WIDTH = 80;
const SECTIONS = ['Results', 'Events and warnings', 'Only times', 'Only requests'] as const;
type Section = (typeof SECTIONS)[number];

/** Each pattern captures what a fact says, without the process and the Lease. The first match counts. */
const TOPICS = [
  / (sends \w+)/,
  / (emits [^,]+|makes progress|starts its work)/,
  /(\w+ (?:has a handle .+|starts its callback|resolves|returns a value|(?:fails|aborts) with \w+))/,
];

/** Lists each kind of change once, with the subjects that show it and its largest example. */
export function summaryOf(results: readonly Result[]): string[] {
  const occurrences = results.flatMap(({ program, differences }) =>
    withoutConsequences(differences).map((difference) => ({ program, ...difference })),
  );
  return SECTIONS.flatMap((section) => {
    const changes = Map.groupBy(
      occurrences.filter((one) => sectionOf(one) === section),
      changeOf,
    );
    // Changes in exactly the same programs usually have one cause.
    const groups = Map.groupBy(changes.values(), (change) => programsOf(change).join('\n'))
      .values()
      .map((group) => group.flat())
      .toArray()
      .sort((a, b) => programsOf(b).length - programsOf(a).length);
    return groups.length === 0 ? [] : ['', `## ${section}`, ...groups.flatMap(linesOf)];
  });
}

export function detailsOf(results: readonly Result[]): string[] {
  return results.flatMap(({ program, differences }) =>
    differences.length === 0 ? [] : ['', program, ...differences.map((one) => `  ${textOf(one)}`)],
  );
}

export function violationsOf(results: readonly Result[]): string[] {
  const lines = results.flatMap(({ program, violations }) =>
    violations.length === 0 ? [] : ['', program, ...violations.map((one) => `  ${one}`)],
  );
  return lines.length === 0 ? [] : ['', '## Violations in the checkout', ...lines];
}

export function subjectOf(program: string): string {
  return program.replace(/: .*/, '');
}

/** Another result or event also changes handles, times and requests. These would bury the changes of other programs. */
function withoutConsequences(differences: readonly Difference[]): readonly Difference[] {
  const causes = differences.filter(
    ({ fact }) => kindOf(fact) === 'count' && !fact.includes(' has a handle '),
  );
  return causes.length > 0 ? causes : differences;
}

function sectionOf({ fact }: Difference): Section {
  const kind = kindOf(fact);
  if (kind === 'time') return 'Only times';
  if (kind === 'requests') return 'Only requests';
  return / emits |^warns /.test(fact) ? 'Events and warnings' : 'Results';
}

/** Returns a text such as `emits lost: earlier`. */
function changeOf({ fact, before, after }: Difference): string {
  const topic = TOPICS.map((pattern) => pattern.exec(fact)?.[1]).find(Boolean) ?? fact;
  const [rises, falls] = directionsOf(fact);
  return `${topic}: ${after > before ? rises : falls}`;
}

function directionsOf(fact: string): readonly [string, string] {
  if (kindOf(fact) !== 'time') return ['more', 'fewer'];
  return fact.endsWith('longest (ms)') ? ['slower', 'faster'] : ['later', 'earlier'];
}

function linesOf(group: readonly Occurrence[]): string[] {
  const programs = programsOf(group);
  const subjects = [...Map.groupBy(programs, subjectOf)]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([subject, { length }]) => `${subject} (${length})`);
  const size = ({ before, after }: Difference): number => Math.abs(after - before);
  const example = group.reduce((largest, one) => (size(one) > size(largest) ? one : largest));
  const where = `in ${counted(programs.length, 'program')}: ${subjects.join(', ')}`;
  return [
    '',
    ...new Set(group.map(changeOf).sort()),
    ...(programs.length > 1 ? indented(where) : []),
    ...indented(`${programs.length > 1 ? 'such as' : 'in'} "${example.program}"`),
    `    ${textOf(example)}`,
  ];
}

function programsOf(occurrences: readonly Occurrence[]): string[] {
  return [...new Set(occurrences.map(({ program }) => program))];
}

function indented(text: string): string[] {
  return wrapped(text, WIDTH - 2).map((line) => `  ${line}`);
}

function textOf({ fact, before, after }: Difference): string {
  return `${fact}: ${before} -> ${after}`;
}
