/** Finds the commands and dependencies that would resolve the name `leasehold` on PyPI, where it is another project. */

/** The name with optional extras and versions. A path, a wheel or `leasehold @ URL` does not match. */
const REQUIREMENT = /^leasehold(\[[^\]]*\])?\s*($|[<>=!~;(#]|@(latest|[\d^~]))/i;
/** Captures the arguments, up to the end of the command or of its code span. */
const INSTALLER =
  /\b(?:(?:pip[\d.]*|pipx|pipenv|uv|poetry|pdm)\b[^\n;&|`]*?\b(?:install|download|wheel|add|inject|run|upgrade|update)|uvx)\b([^\n;&|`]*)/g;
/** A quoted argument, or a word. Commas and brackets separate the arguments in code. */
const ARGUMENT = /'([^']*)'|"([^"]*)"|([^\s'",[\]()]+)/g;
const PUBLIC_INDEX = /\bpypi\.(python\.)?org\b/;
/** A list of dependencies in pyproject.toml, setup.py or the header of a script, or a table of such lists. */
const DEPENDENCIES =
  /\b(?:dependencies|\w*requires?)\s*=\s*[[{](?:"[^"]*"|'[^']*'|[^\]}"'])*|^\[[\w.-]*dependenc[\w.-]*\]\n(?:[^[\n].*\n?|\n)*/gm;
/** A line of a requirements file, or of Poetry or Pipenv, that no other kind of text has. */
const VERSIONED_LINE =
  /^\s*leasehold(?:\[[^\]]*\])?\s*(?:[<>=!~]=\s*\d|=\s*["'{](?!.*\b(?:git|path|url)\s*=)).*/gim;
const REQUIREMENTS_FILE = /(requirements|constraints).*\.(txt|in)$/;

/** Returns each part of a file that would get the name from PyPI. */
export function pypiUses(path: string, text: string): string[] {
  // A command continues after a backslash, and a list of arguments after a bracket or a comma.
  const commands = [...text.replace(/\\\n|(?<=[[,])\n/g, ' ').matchAll(INSTALLER)]
    .filter(([, args = '']) => usesPyPi(argumentsOf(args)))
    .map(([command]) => command);
  const lists = (text.match(DEPENDENCIES) ?? []).filter((list) =>
    [...list.matchAll(ARGUMENT)].some(([, single, double]) => isRequirement(single ?? double)),
  );
  const lines = REQUIREMENTS_FILE.test(path)
    ? text.split('\n').filter(isRequirement)
    : (text.match(VERSIONED_LINE) ?? []);
  return [...commands, ...lists, ...lines].map((use) => use.trim());
}

function argumentsOf(text: string): string[] {
  return [...text.matchAll(ARGUMENT)].flatMap(([, single, double, word]) =>
    (single ?? double ?? word ?? '').split(/(?<=^--[\w-]+)=/),
  );
}

function isRequirement(text = ''): boolean {
  return REQUIREMENT.test(text.trim());
}

/** `--find-links` and `--extra-index-url` add to PyPI. Only `--no-index` and `--index-url` replace it. */
function usesPyPi(args: readonly string[]): boolean {
  if (!args.some(isRequirement) || args.includes('--no-index')) return false;
  const hasIndex = args.includes('--index-url') || args.includes('-i');
  return !hasIndex || args.some((arg) => arg === '--extra-index-url' || PUBLIC_INDEX.test(arg));
}
