import {
  existsSync,
  openSync,
  readdirSync,
  rmSync,
  symlinkSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { announcementOf, pidNamespace, Announcement } from '../../../src/client/announcement.ts';
import type { Cluster } from '../../../src/kube/cluster.ts';
import { withChecksum } from '../../../src/client/lease-file.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { Transport } from '../../../src/kube/transport/transport.ts';
import { Announcements, isChild } from '../../../src/supervisor/announcements.ts';
import { accessTo } from '../support/local-server.ts';

const access = accessTo(undefined, { server: 'https://10.0.0.1:443' });
const clock = systemClock();
const cluster: Cluster = {
  access,
  transport: new Transport(access, clock),
  namespace: 'billing',
  clock,
  choice: { kubeconfig: '/etc/kubeconfig' },
};
const session = { name: 'a-1f9a3c21', uid: 'uid', ttl: 15 };
const term = { election: 'controller', identity: 'a_1', acquireTime: '1' };
const warn = vi.fn();
let announcements: Announcements;

beforeEach(() => {
  const opened = Announcements.open();
  if (!opened) throw new Error('nowhere to write');
  announcements = opened;
  warn.mockClear();
});

afterEach(() => {
  announcements.close();
});

function announce(): Announcement {
  const announcement = announcementOf(announcements.variables, cluster, warn);
  if (!announcement) throw new Error('not announced');
  return announcement;
}

/**
 * Returns the directory of the announcement files. In such a file, a supervised process lists its sessions and locks
 * for the supervisor.
 */
function directory(): string {
  return announcements.variables.LEASEHOLD_SUPERVISOR?.replace(/^\d+:/, '') ?? '';
}

describe('the announcement file, which lists the sessions and locks of a supervised process,', () => {
  it('identifies the process and its API server', () => {
    announce();
    expect(announcements.read()).toEqual([
      {
        process: {
          pid: process.pid,
          parent: process.ppid,
          pidNamespace: pidNamespace(),
          server: 'https://10.0.0.1:443',
          kubeconfig: '/etc/kubeconfig',
          namespace: 'billing',
        },
        sessions: [],
        terms: [],
      },
    ]);
  });

  it('lists only open sessions and unreleased locks, and reuses the file space of removed entries', () => {
    const announcement = announce();
    announcement.sessionBegan(session);
    for (let cycle = 0; cycle < 1_000; cycle += 1) {
      announcement.attemptBegan(session.name, `1f9a3c21-${cycle}`, `lock-${cycle}`);
      if (cycle < 998) announcement.attemptSettled(`1f9a3c21-${cycle}`);
    }
    announcement.attemptSettled('1f9a3c21-998');
    announcement.attemptBegan(session.name, '1f9a3c21-1000', 'x');
    const [announced] = announcements.read();
    expect(announced?.sessions).toMatchObject([
      { ...session, attempts: [{ lock: 'x' }, { lock: 'lock-999' }] },
    ]);
    announcement.sessionEnded(session.name);
    expect(announcements.read()[0]?.sessions).toEqual([]);
  });

  it('keeps only the latest term of each election', () => {
    const announcement = announce();
    announcement.termBegan(term);
    announcement.termBegan({ ...term, acquireTime: '2' });
    announcement.termBegan({ ...term, election: 'other' });
    expect(announcements.read()[0]?.terms).toMatchObject([
      { ...term, acquireTime: '2' },
      { ...term, election: 'other' },
    ]);
    announcement.termEnded('controller', '1');
    expect(announcements.read()[0]?.terms).toHaveLength(2);
    announcement.termEnded('controller', '2');
    announcement.close();
    expect(announcements.read()[0]?.terms).toMatchObject([{ election: 'other' }]);
  });

  it('includes the last known Lease of each held lock and each won election', () => {
    const announcement = announce();
    const lease = (version: number): Lease => ({
      metadata: { name: 'x', resourceVersion: String(version) },
    });
    announcement.sessionBegan(session);
    announcement.attemptBegan(session.name, '1f9a3c21-1', 'x');
    announcement.termBegan(term);
    announcement.seen('1f9a3c21-1', lease(1));
    announcement.seen('1f9a3c21-1', lease(2));
    announcement.seen('controller', lease(3));
    announcement.seen('of nobody', lease(4));
    expect(announcements.read()).toMatchObject([
      {
        sessions: [{ attempts: [{ id: '1f9a3c21-1', seen: lease(2) }] }],
        terms: [{ ...term, seen: lease(3) }],
      },
    ]);
    announcement.attemptSettled('1f9a3c21-1');
    announcement.termEnded('controller', '1');
    announcement.attemptBegan(session.name, '1f9a3c21-2', 'y');
    expect(announcements.read()[0]?.sessions[0]?.attempts[0]?.seen).toBeUndefined();
    expect(readdirSync(directory())).toHaveLength(1);
  });

  it('omits a Lease that is partly written or too large', () => {
    const announcement = announce();
    const metadata = { name: 'x', annotations: { note: 'a'.repeat(10_000) } };
    announcement.sessionBegan(session);
    announcement.attemptBegan(session.name, '1f9a3c21-1', 'x');
    announcement.seen('1f9a3c21-1', { metadata });
    const [file = ''] = readdirSync(directory()).filter((name) => name.includes('.'));
    const path = join(directory(), file);
    const newer = withChecksum({ metadata: { ...metadata, resourceVersion: '2' } });
    writeFileSync(path, newer.slice(0, 4_096), { flag: 'r+' });
    expect(announcements.read()[0]?.sessions[0]?.attempts[0]).toMatchObject({ seen: undefined });
    metadata.annotations.note = 'a'.repeat(100_000);
    announcement.seen('1f9a3c21-1', { metadata });
    expect(existsSync(path)).toBe(false);
  });

  it('omits a leadership term that is too large for its fixed-size slot, without corrupting other slots', () => {
    const announcement = announce();
    announcement.termBegan(term);
    announcement.sessionBegan(session);
    announcement.termBegan({ ...term, identity: 'a'.repeat(2_000), acquireTime: '2' });
    expect(announcements.read()).toMatchObject([{ sessions: [session], terms: [] }]);
    announcement.termEnded('controller', '2');
    announcement.termBegan(term);
    expect(announcements.read()).toMatchObject([{ sessions: [session], terms: [term] }]);
  });

  it('is removed on close, unless a session is still open', () => {
    const [first, second] = [announce(), announce()];
    first.sessionBegan(session);
    first.close();
    second.close();
    expect(announcements.read()).toMatchObject([{ sessions: [session] }]);
  });

  it('is not created if no supervisor is running or the supervisor cannot connect to the cluster', () => {
    expect(announcementOf({}, cluster, warn)).toBeUndefined();
    const { choice: _, ...inMemory } = cluster;
    expect(announcementOf(announcements.variables, inMemory, warn)).toBeUndefined();
    expect(warn).not.toHaveBeenCalled();
    announcements.close();
    expect(announcementOf(announcements.variables, cluster, warn)).toBeUndefined();
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringMatching(/cannot report.*ENOENT/));
  });

  it('is deleted if a write fails, and the error is reported once', () => {
    const path = join(directory(), 'read-only');
    writeFileSync(path, '');
    new Announcement(path, openSync(path, 'r'), '{}', warn).sessionBegan(session);
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ code: 'EBADF' }));
    expect(existsSync(path)).toBe(false);
  });

  it('does not throw if the supervisor has exited', () => {
    const announcement = announce();
    announcements.close();
    announcement.sessionBegan(session);
    announcement.attemptBegan(session.name, '1f9a3c21-1', 'x');
    announcement.close();
  });
});

describe('the supervisor', () => {
  it('identifies its child by PID, parent PID and PID namespace', () => {
    announce();
    const [announced] = announcements.read();
    if (!announced) throw new Error('nothing is announced');
    const own = { ...announced.process, pid: 4_711, parent: process.pid };
    expect(isChild(own, 4_711)).toBe(true);
    expect(isChild(own, 4_712)).toBe(false);
    expect(isChild({ ...own, parent: process.ppid }, 4_711)).toBe(false);
    expect(isChild({ ...own, pidNamespace: 'pid:[1]' }, 4_711)).toBe(false);
  });

  it('detects the first file that a child process writes, even if another file in the directory disappears', async () => {
    const first = Promise.withResolvers<number>();
    announcements.onFirst(({ pid }) => {
      first.resolve(pid);
    });
    symlinkSync('gone', join(directory(), '0-gone'));
    announce();
    expect(await first.promise).toBe(process.pid);
    expect(announcements.read()).toMatchObject([{ process: { pid: process.pid } }]);
  });

  it('does not crash if its directory is removed', async () => {
    announcements.onFirst(() => undefined);
    const removed = Promise.withResolvers<unknown>();
    const watcher = watch(directory(), removed.resolve);
    rmSync(directory(), { recursive: true });
    await removed.promise;
    watcher.close();
  });

  it('removes its directory on close', () => {
    announce();
    const left = directory();
    expect(readdirSync(left)).toHaveLength(1);
    announcements.close();
    expect(existsSync(left)).toBe(false);
  });
});
