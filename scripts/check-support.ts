/**
 * Reports the project's runtimes and base images that reach their end of life within three months. In CI, such a
 * finding is an error. Elsewhere it is only a warning, so that the checks still pass on an old version of leasehold.
 * Also says when a Kubernetes version is due that `npm run versions` does not know. That is never an error.
 *
 * Run `node scripts/check-support.ts [DATE]`. DATE, such as 2028-01-31, replaces the current date.
 */
import { readFileSync } from 'node:fs';
import { allPairs, minorOf } from '../harness/cluster/version-pairs.ts';

interface Use {
  readonly file: string;
  /** Matches the version in the file, as its first capture group. */
  readonly pattern: RegExp;
  /** The product name, such as `Node`. The name and the version together select the entry in support.json. */
  readonly product: string;
  /** The product is reported this many months before its end of life. Default: 3. */
  readonly months?: number;
}

const NODE_IMAGE = /NODE_IMAGE=\S+node:(\d+)-/;
const DEBIAN_OF_NODE = /NODE_IMAGE=\S+node:\d+-([a-z]+)/;

const USES: readonly Use[] = [
  { file: 'Dockerfile', pattern: NODE_IMAGE, product: 'Node' },
  { file: 'Dockerfile', pattern: DEBIAN_OF_NODE, product: 'Debian' },
  // Use Debian's end of life for distroless images. Distroless support ends a year after the next Debian version
  // appears, which is about the same date.
  { file: 'Dockerfile', pattern: /BASE_IMAGE=\S+-debian(\d+)/, product: 'Debian' },
  { file: 'examples/Dockerfile', pattern: NODE_IMAGE, product: 'Node' },
  { file: 'examples/Dockerfile', pattern: DEBIAN_OF_NODE, product: 'Debian' },
  { file: 'examples/controller/Dockerfile', pattern: NODE_IMAGE, product: 'Node' },
  { file: 'examples/controller/Dockerfile', pattern: DEBIAN_OF_NODE, product: 'Debian' },
  // Report the minimum Node.js version only at its end of life, because users may need that version until then.
  { file: 'package.json', pattern: /^ {4}"node": ">=(\d+)/m, product: 'Node', months: 0 },
  {
    file: 'harness/cluster/go.mod',
    pattern: /k8s\.io\/kubernetes v(\d+\.\d+)/,
    product: 'Kubernetes',
  },
];

/** Kubernetes has three minor releases a year. */
const KUBERNETES_CYCLE_MONTHS = 4;
const PAIRS_FILE = 'harness/cluster/version-pairs.ts';

interface Release {
  /** The month of the release, such as `2026-12`. Only the newest tested Kubernetes needs it. */
  readonly released?: string;
  readonly until?: string;
  readonly source: string;
}

type Support = Readonly<Record<string, Release>>;
const support = JSON.parse(
  readFileSync(new URL('support.json', import.meta.url), 'utf8'),
) as Support;

const today = process.argv[2] ?? new Date().toISOString().slice(0, 10);
const unknown: string[] = [];
const ending = new Map<string, string[]>();

for (const { file, pattern, product, months = 3 } of USES) {
  const found = pattern.exec(readFileSync(file, 'utf8'))?.[1];
  const release = Object.keys(support).find(
    (name) =>
      found !== undefined && name.startsWith(product) && name.split(/[ ()]+/).includes(found),
  );
  const until = release === undefined ? undefined : support[release]?.until;
  if (release === undefined || until === undefined) {
    unknown.push(`${file}: scripts/support.json has no ${product} ${found ?? 'release for it'}`);
  } else if (monthsLater(today, months) > until) {
    ending.set(release, [...(ending.get(release) ?? []), file]);
  }
}

const newest = minorOf((await allPairs()).at(-1)?.kubernetes ?? '');
const { released } = support[`Kubernetes ${newest}`] ?? {};
if (released === undefined) {
  unknown.push(`${PAIRS_FILE}: scripts/support.json has no release month of Kubernetes ${newest}`);
} else {
  const due = monthsLater(released, KUBERNETES_CYCLE_MONTHS).slice(0, 7);
  if (today >= due) {
    console.log(
      `The Kubernetes release after ${newest} is due in ${due}. When it is out, add it to ${PAIRS_FILE} and scripts/support.json, and run: npm run versions`,
    );
  }
}

for (const line of unknown) console.error(line);
for (const [release, files] of ending) {
  const { until = '', source = '' } = support[release] ?? {};
  const places = [...new Set(files)].join(', ');
  console.error(`${release} is supported until ${until}. Replace it in ${places} (${source})`);
}
if (unknown.length + ending.size === 0) console.log('everything that is used is supported');
const isCi = (process.env.CI ?? '') !== '' && process.env.CI !== 'false';
process.exitCode = unknown.length > 0 || (ending.size > 0 && isCi) ? 1 : 0;

function monthsLater(date: string, months: number): string {
  const later = new Date(date);
  later.setUTCMonth(later.getUTCMonth() + months);
  return later.toISOString().slice(0, 10);
}
