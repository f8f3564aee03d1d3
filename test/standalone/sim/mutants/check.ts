/**
 * Checks the definitions of the mutants. A mutant is a code edit that removes one safety rule. The edit must still
 * match the code, and the quoted rule must appear in the protocol docs. Each section of the Lease protocol needs a
 * mutant, unless README.md gives a reason for an exception.
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { mutate } from './mutant.ts';
import { MUTANTS } from './rules/index.ts';

/** The example and the table of contents state no rules of their own. */
const OVERVIEW = /^## (?:One lock, step by step|All rules)\n(?:(?!## ).*\n)*/gm;
/** Neither does a page's title with its introduction, if the first section follows directly. */
const INTRODUCTION = /^# .+\n\n.+\n\n(?=## )/;

/** Mutants quote these pages too, but not each of their sections needs one. */
const QUOTED_ONLY = ['docs/protocol/lock-server.md', 'docs/reference/formats.md'];

const protocol = ['docs/protocol.md', ...globSync('docs/protocol/*.md')]
  .filter((page) => !QUOTED_ONLY.includes(page))
  .map((page) => readFileSync(page, 'utf8').replace(OVERVIEW, '').replace(INTRODUCTION, ''))
  .join('\n');
const pages = words(protocol + QUOTED_ONLY.map((page) => readFileSync(page, 'utf8')).join('\n'));
const quotes = MUTANTS.flatMap(({ name, rule }) =>
  rule.split(' / ').map((quote) => ({ name, quote })),
);
const readme = readFileSync(join(import.meta.dirname, 'README.md'), 'utf8');
const excused = (readme.split('## Rules without a mutant')[1] ?? '')
  .split('\n')
  .map((row) => words(row.split('|')[1] ?? ''));

const wrong = [
  ...MUTANTS.flatMap((mutant) => {
    const { files, problems } = mutate(mutant, '.');
    const undeclared = [...files].flatMap(([file, code]) =>
      undeclaredMembers(code).map((member) => `${file} does not declare ${member}`),
    );
    return [...problems, ...undeclared].map((why) => `${mutant.name}: ${why}`);
  }),
  ...MUTANTS.flatMap(({ name, shownBy }) =>
    'test' in shownBy && !existsSync(shownBy.test) ? [`${name}: there is no ${shownBy.test}`] : [],
  ),
  ...quotes
    .filter(({ quote }) => !pages.includes(words(quote)))
    .map(({ name, quote }) => `${name}: the protocol does not say: ${quote}`),
  ...namedParts(protocol)
    .filter(({ text }) => !quotes.some(({ quote }) => text.includes(words(quote))))
    .filter(({ name }) => !excused.some((cell) => cell.includes(name)))
    .map(
      ({ name }) =>
        `the protocol's section "${name}" has no mutant, and README.md does not say why`,
    ),
];
for (const line of wrong) console.error(line);
console.log(`${String(MUTANTS.length)} mutants checked`);
process.exitCode = wrong.length === 0 ? 0 : 1;

/** Finds the private members that the code uses without a declaration. A rename outside of `find` leaves such a use. */
function undeclaredMembers(code: string): string[] {
  const declared = new Set(code.match(/(?<!\.)#\w+/g));
  return [...new Set(code.match(/(?<=\.)#\w+/g))].filter((member) => !declared.has(member));
}

/**
 * Splits a Markdown page into named parts. A named part is a section, or a paragraph or list item that starts with a
 * bold title.
 */
function namedParts(page: string): { name: string; text: string }[] {
  return page.split(/\n(?=(?:- |\d\. )?\*\*|#)/).map((part) => {
    const [, name = ''] = /^[^*#]*[*# ]+([^*\n]+)/.exec(part) ?? [];
    return { name: words(name), text: words(part) };
  });
}

/** Normalizes text for comparison: removes Markdown markup and final punctuation. */
function words(text: string): string {
  const plain = text
    .replaceAll(/[`*_|]/g, '')
    .replaceAll(/\s+/g, ' ')
    .toLowerCase();
  return plain.trim().replace(/[.;,]+$/, '');
}
