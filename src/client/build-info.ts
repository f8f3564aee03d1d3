import { COMMIT, VERSION } from './version.ts';

/** Identifies a build of leasehold. */
export interface BuildInfo {
  readonly version: string;
  /** Undefined if the commit is unknown. */
  readonly commit: string | undefined;
}

export const BUILD: BuildInfo = { version: VERSION, commit: COMMIT };

/** Formats a build for people, such as `1.2.3 (commit 0123abcd)`. */
export function buildText({ version, commit }: BuildInfo): string {
  if (commit === undefined) return version;
  return `${version} (commit ${commit.replace(/(?<=^\w{8})\w+/, '')})`;
}

/** Formats a build as a semantic version, with the commit as its build metadata: `VERSION+COMMIT`. */
export function formatBuild({ version, commit }: BuildInfo): string {
  return commit === undefined ? version : `${version}+${commit}`;
}

/** The inverse of {@link formatBuild}. Returns undefined for any other text. */
export function parseBuild(text = ''): BuildInfo | undefined {
  const [, version, commit] = /^(\d+\.\d+\.\d+(?:-[\w.-]+)?)(?:\+([\w.-]+))?$/.exec(text) ?? [];
  return version === undefined ? undefined : { version, commit };
}
