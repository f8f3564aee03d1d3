/**
 * Preloaded (`--import`) to make a process behave as if it ran in a Pod. Reads of the service account files are
 * redirected to the directory LEASEHOLD_BENCH_SERVICE_ACCOUNT. The library runs unmodified, and neither root nor a
 * mount is needed.
 */
import type { PathOrFileDescriptor } from 'node:fs';

// Do not use `import` here. It would load extra Node.js modules into the measured process, and so distort the result.
const fs = process.getBuiltinModule('node:fs');
const { syncBuiltinESMExports } = process.getBuiltinModule('node:module');
const mounted =
  /^\/var\/run\/secrets\/kubernetes\.io\/serviceaccount|^\/proc\/self(?=\/mountinfo$)/;
const directory = process.env.LEASEHOLD_BENCH_SERVICE_ACCOUNT;

if (directory !== undefined) {
  const readFileSync = fs.readFileSync as (
    file: PathOrFileDescriptor,
    ...rest: unknown[]
  ) => unknown;
  const redirected = (file: PathOrFileDescriptor, ...rest: unknown[]): unknown =>
    readFileSync(typeof file === 'string' ? file.replace(mounted, directory) : file, ...rest);
  fs.readFileSync = redirected as typeof fs.readFileSync;
  syncBuiltinESMExports();
}
