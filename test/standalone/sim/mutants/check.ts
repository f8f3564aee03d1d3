/** `npm run mutants:check`: checks that each mutant still applies to the code, without running it. */
import { mutate } from './mutant.ts';
import { MUTANTS } from './rules/index.ts';

const wrong = MUTANTS.flatMap((mutant) => {
  const { files, problems } = mutate(mutant, '.');
  const undeclared = [...files].flatMap(([file, code]) =>
    undeclaredMembers(code).map((member) => `${file} does not declare ${member}`),
  );
  return [...problems, ...undeclared].map((why) => `${mutant.name}: ${why}`);
});
for (const line of wrong) console.error(line);
console.log(`${MUTANTS.length} mutants checked`);
process.exitCode = wrong.length === 0 ? 0 : 1;

/** Finds the private members that the code uses without a declaration. A rename outside of `find` leaves such a use. */
function undeclaredMembers(code: string): string[] {
  const declared = new Set(code.match(/(?<!\.)#\w+/g));
  return [...new Set(code.match(/(?<=\.)#\w+/g))].filter((member) => !declared.has(member));
}
