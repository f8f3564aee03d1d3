/**
 * Finds the descriptors above 2 that this process has inherited, as by `3<file`, `<(...)` or the job server of make.
 * Node marks them as close-on-exec, like its own, so a command gets them only if `spawn` lists them.
 */
import { fstatSync } from 'node:fs';
import { unlessThrown } from '../util/errors.ts';
import { ownDescriptors, selfAndParent, targetsOf, type Descriptor } from './procfs.ts';

const FIRST_FD = 3;
/** Without `/proc`, the search ends at this descriptor, which bash uses for `<(...)`. */
const LAST_PROBED_FD = 63;

type Inherited = Pick<Descriptor, 'fd' | 'isCloseOnExec'>;

/** Determined while the modules load, before leasehold opens any file or socket. */
const inherited: readonly Inherited[] = process.platform === 'win32' ? [] : findInherited();

export const INHERITED_FDS: readonly number[] = inherited.map(({ fd }) => fd);

/** Whether `execve` would close an inherited descriptor. */
export function losesDescriptorsOnExec(): boolean {
  return inherited.some(({ isCloseOnExec }) => isCloseOnExec);
}

/** Returns the lowest descriptors above 2 that are not inherited. */
export function unusedFds(count: number): number[] {
  const unused: number[] = [];
  for (let fd = FIRST_FD; unused.length < count; fd += 1) {
    if (!INHERITED_FDS.includes(fd)) unused.push(fd);
  }
  return unused;
}

function findInherited(): Inherited[] {
  const { self } = selfAndParent();
  if (!self) return hasPreload() ? [] : probe();
  const open = ownDescriptors();
  const hasBothEnds = ({ target, access }: Descriptor): boolean =>
    target.startsWith('pipe:') &&
    open.some((other) => other.target === target && other.access !== access);
  const ofParent = new Set(targetsOf(self.parent).values());
  return open.filter((one) => {
    const { fd, target, access, isCloseOnExec } = one;
    if (fd < FIRST_FD) return false;
    if (!isCloseOnExec) return true;
    // Node's event loops have these descriptors, and pipes with both ends. The parent has none of these pipes.
    if (target.startsWith('anon_inode:') || (target === '/dev/null' && access === 'read'))
      return false;
    return ofParent.has(target) || !(hasBothEnds(one) || hasPreload());
  });
}

/**
 * Whether an agent or the debugger has run before leasehold, and may have opened descriptors of its own. The command
 * may then get only the descriptors that the parent of leasehold has open too.
 */
function hasPreload(): boolean {
  const options = [process.env.NODE_OPTIONS ?? '', ...process.execArgv].join(' ');
  return /(?:^|\s)(?:-r\s|--(?:require|import|inspect|(?:experimental-)?loader))/.test(options);
}

/** Without `/proc`, a pipe looks like one of Node's own. So it counts only if an argument names it. */
function probe(): Inherited[] {
  const named = process.argv
    .flatMap((word) => /\/dev\/fd\/(\d+)$/.exec(word)?.[1] ?? [])
    .map(Number);
  const found: Inherited[] = [];
  for (let fd = FIRST_FD; fd <= LAST_PROBED_FD; fd += 1) {
    const file = unlessThrown(() => fstatSync(fd));
    if (file && (file.isFile() || named.includes(fd))) found.push({ fd, isCloseOnExec: true });
  }
  return found;
}
