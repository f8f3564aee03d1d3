import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { describe, expect, it } from 'vitest';

/** Runs scripts/check-support.ts, the end-of-life check of Node and Debian, as if today were `day`. */
function check(day: string, ci: string): SpawnSyncReturns<string> {
  return spawnSync(process.execPath, ['scripts/check-support.ts', day], {
    encoding: 'utf8',
    env: { ...process.env, CI: ci },
  });
}

describe('the end-of-life check of Node and Debian', () => {
  it('passes if no support period ends within three months', () => {
    expect(check('2026-12-20', 'true')).toMatchObject({ status: 0, stderr: '' });
  });

  it('fails in CI for an expired support period, and names the version, the date and the files', () => {
    const { status, stderr } = check('2099-01-01', 'true');
    expect(status).toBe(1);
    expect(stderr).toMatch(
      /^Node \d+ is supported until \d{4}-\d\d-\d\d\. Replace it in Dockerfile, examples\/Dockerfile, examples\/controller\/Dockerfile, package\.json/m,
    );
  });

  it('only warns outside CI, so that an old leasehold version still passes its checks locally', () => {
    const { status, stderr } = check('2099-01-01', '');
    expect(status).toBe(0);
    expect(stderr).toMatch(/^Debian \d+ /m);
  });
});

describe('the reminder of a newer Kubernetes', () => {
  it('appears four months after the newest tested release, and does not fail in CI', () => {
    const reminder = 'The Kubernetes release after 1.38 is due in 2027-04';
    expect(check('2027-03-31', 'true').stdout).not.toContain(reminder);
    const { status, stdout } = check('2027-04-01', 'true');
    expect(stdout).toContain(reminder);
    expect(status).toBe(0);
  });
});
