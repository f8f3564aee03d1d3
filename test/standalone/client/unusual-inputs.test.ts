import { expect, it } from 'vitest';
import { reviewAccess, userName } from '../../../src/kube/access-review.ts';
import { noResponse } from '../../../src/kube/outcome.ts';
import { errorOf } from '../../../src/kube/status-error.ts';
import { electionSettings } from '../../../src/primitives/election/options.ts';
import { foreignCron } from '../../../src/protocol/cron-dialects.ts';
import { foreignLease } from '../../../src/protocol/foreign-lease.ts';
import { ROLE_LABEL } from '../../../src/protocol/lease.ts';
import { standardCron } from '../../../src/protocol/spring-cron.ts';
import { DONE, ManualRequests, refused } from '../support/manual-requests.ts';

it('a review without a status yields neither a verdict nor a user name', async () => {
  const requests = new ManualRequests(() => DONE);
  const access = { namespace: 'default', verb: 'get', group: '', resource: 'pods' };
  expect(await reviewAccess(requests, access)).toMatchObject({ kind: 'done', body: undefined });
  expect(requests.sent).toHaveLength(1);
  expect(await userName(requests)).toBeUndefined();
});

it('an overloaded process does not blame the API server', () => {
  const outcome = { ...noResponse(new Error('queue full'), false), isOverloaded: true } as const;
  expect(errorOf(outcome, 'read x').message).toContain('this process is overloaded (queue full)');
});

it('a denial names the whole rule that the action needs', () => {
  const { message } = errorOf(refused(403), 'list Pods', 'list and watch on pods');
  expect(message).toContain('bind a Role with list and watch on pods');
});

it('the error for a Lease with an unknown role names that role', () => {
  const metadata = { name: 'x', labels: { [ROLE_LABEL]: 'future' } };
  expect(foreignLease({ metadata }, 'lock').message).toContain(`${ROLE_LABEL}=future`);
});

it('an election rejects an empty identity', () => {
  expect(() => electionSettings({ identity: '' }, 'a')).toThrow('identity must not be empty');
});

it("Spring's weekday 1/1 does not make a monthly job run daily", () => {
  expect(standardCron('0 0 3 15 * 1/1')).toBe('0 0 3 15 * *');
});

it("Quartz's steps count days and months from 1", () => {
  expect(foreignCron('0 0 3 1/2 2/3 ? *')?.options).toBe("cron: '0 3 */2 2-12/3 *'");
});
