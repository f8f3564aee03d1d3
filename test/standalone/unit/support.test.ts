import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';

/** The check on that day. */
function check(day: string, ci: string): { status: number | null; stderr: string } {
  return spawnSync(process.execPath, ['scripts/check-support.ts', day], {
    encoding: 'utf8',
    env: { ...process.env, CI: ci },
  });
}

describe('the check of what is supported', () => {
  it('passes as long as nothing ends within three months', () => {
    expect(check('2026-12-20', 'true')).toMatchObject({ status: 0, stderr: '' });
  });

  it('fails under CI when something ends, and says what, when and where', () => {
    const { status, stderr } = check('2099-01-01', 'true');
    expect(status).toBe(1);
    expect(stderr).toMatch(
      /^Node \d+ is supported until \d{4}-\d\d-\d\d\. Replace it in Dockerfile, examples\/Dockerfile, package\.json/m,
    );
  });

  it('only warns elsewhere, so that an old release can be checked', () => {
    const { status, stderr } = check('2099-01-01', '');
    expect(status).toBe(0);
    expect(stderr).toMatch(/^Debian \d+ /m);
  });
});
