import { readFileSync } from 'node:fs';
import { join } from 'node:path';

interface Manifest {
  readonly devDependencies: Readonly<Record<string, string>>;
}

interface Sbom {
  readonly components: readonly { readonly name: string }[];
}

const PAGE = 'docs/reference/client.md';
const HEADING = 'Bundled dependencies';

/**
 * Throws unless the manual of the package in `directory` lists exactly the devDependencies that its bundle contains.
 * The build derives the SBOM from the modules in the bundler's output.
 */
export function checkBundledDependencies(directory: string): void {
  const read = (file: string): string => readFileSync(join(directory, file), 'utf8');
  const { devDependencies } = JSON.parse(read('package.json')) as Manifest;
  const { components } = JSON.parse(read('dist/sbom.cdx.json')) as Sbom;
  const bundled = components.map(({ name }) => name).filter((name) => name in devDependencies);
  const listed = listedPackages(read(PAGE));
  const fixes = [
    ...bundled.filter((name) => !listed.includes(name)).map((name) => `add ${name}`),
    ...listed.filter((name) => !bundled.includes(name)).map((name) => `remove ${name}`),
  ];
  if (fixes.length > 0) {
    throw new Error(
      `the table "${HEADING}" in ${PAGE} differs from the bundle: ${fixes.join(', ')}`,
    );
  }
}

/** Returns the first column of the table. */
function listedPackages(page: string): string[] {
  const section = page.split(/^#+ /m).find((text) => text.startsWith(HEADING));
  return section?.match(/(?<=^\| `)[^`]+/gm) ?? [];
}
