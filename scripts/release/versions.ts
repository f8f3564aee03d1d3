/** Finds the version of leasehold in the project's files. */

interface Mention {
  /** Glob patterns, relative to the project's root. */
  readonly files: readonly string[];
  /** Matches the text directly before the version. */
  readonly prefix: RegExp;
}

const TEXTS = [
  '{README,CONTRIBUTING,SECURITY}.md',
  '{charts,clients,deploy,docs,examples}/**/*.{md,yaml}',
] as const;

export const MENTIONS: readonly Mention[] = [
  { files: ['package.json', 'package-lock.json'], prefix: /"name": "leasehold",\s+"version": "/ },
  { files: ['src/client/version.ts'], prefix: /\bVERSION = '/ },
  { files: ['charts/leasehold/Chart.yaml'], prefix: /^(?:version|appVersion): / },
  { files: ['deploy/**/*.yaml'], prefix: /app\.kubernetes\.io\/version: '/ },
  { files: ['clients/python/pyproject.toml'], prefix: /^version = "/ },
  {
    files: ['clients/java/{,*/}pom.xml', 'examples/*/pom.xml', ...TEXTS],
    prefix: /<artifactId>leasehold[\w-]*<\/artifactId>\s*<version>/,
  },
  // Images, archives, and the coordinates of Maven and pip.
  { files: TEXTS, prefix: /\bleasehold(?:-[a-z]+)?(?:[:-]|==)/ },
  { files: TEXTS, prefix: /(?:newTag: |charts\/leasehold --version )/ },
  { files: ['docs/operations/install.md'], prefix: /targetRevision: / },
];

/** Returns the text with this version at each mention, or undefined if the text has no mention. */
export function withVersion(text: string, prefix: RegExp, version: string): string | undefined {
  const pattern = new RegExp(String.raw`(${prefix.source})\d+\.\d+\.\d+`, 'gm');
  return pattern.test(text) ? text.replace(pattern, `$1${version}`) : undefined;
}
