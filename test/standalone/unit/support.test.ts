import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';

/** Runs scripts/check-support.ts, the end-of-life check of Node and Debian, as if today were `day`. */
function check(day: string, ci: string): { status: number | null; stderr: string } {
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
