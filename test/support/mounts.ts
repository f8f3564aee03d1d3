import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

/** Runs `connect` while this process seems to be the container `main` of the Pod, or in no container without a uid. */
export async function withMountsOf<T>(
  podUid: string | undefined,
  connect: () => Promise<T>,
): Promise<T> {
  const { readFileSync } = fs;
  const mounts = podUid
    ? `9 8 8:1 /pods/${podUid}/containers/main/0 /dev/termination-log rw\n`
    : '';
  fs.readFileSync = ((...args: Parameters<typeof readFileSync>) =>
    args[0] === '/proc/self/mountinfo' ? mounts : readFileSync(...args)) as typeof readFileSync;
  syncBuiltinESMExports();
  try {
    return await connect();
  } finally {
    fs.readFileSync = readFileSync;
    syncBuiltinESMExports();
  }
}
