import { expect, test } from 'vitest';
import { noResponse } from '../../../src/kube/outcome.ts';
import { errorOf } from '../../../src/kube/status-error.ts';
import { refused } from '../sim/world/responses.ts';

const POLICY = `pods "a" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request:`;
const DENIAL = 'User "u" cannot patch resource "pods" in API group ""';

test.each([
  [`${DENIAL} in the namespace "team"`, 'a Role in namespace team'],
  [`${DENIAL} at the cluster scope`, 'a ClusterRole'],
])('the RBAC denial `%s` names the missing rule', (text, role) => {
  const { message } = errorOf(refused(403, 'Forbidden', text), 'try');
  expect(message).toContain(
    `bind ${role} with apiGroups [""], resources ["pods"], verbs ["patch"]`,
  );
});

test.each([
  [403, `${POLICY} no`, 'rejected by admission policy p'],
  [422, `${POLICY} no`, 'rejected by admission policy p'],
  [403, `${POLICY} the operator of leasehold may not change this label`, 'a mutating webhook'],
  [400, 'admission webhook "w.io" denied the request: no', 'rejected by admission webhook w.io'],
  [403, `admission webhook "w.io" denied the request: ${DENIAL}`, 'rejected by admission webhook'],
  [403, 'exceeded quota: q, requested: count/leases=1', 'rejected by ResourceQuota q '],
  [403, 'status unknown for quota: q, resources: count/leases', 'rejected by ResourceQuota q '],
  [403, 'violates PodSecurity "restricted:latest"', 'rejected by admission control'],
  [403, 'unable to validate against any security context constraint', 'no missing RBAC permission'],
])('the rejection %i `%s` is not blamed on a Role', (status, text, expected) => {
  const { message, code } = errorOf(refused(status, '', text), 'try');
  expect(message).toContain(expected);
  expect(message).not.toContain('Role');
  expect(code).toBe(status === 403 ? 'FORBIDDEN' : 'API_ERROR');
});

test.each([
  [{ sent: false }, 'check its address and the network'],
  [{ sent: true }, 'check its health and latency'],
  [{ status: 500 }, 'check the health of the API server and etcd'],
  [{ status: 404 }, 'any proxy in front of it'],
])('an unknown outcome %o is reported with the remedy "%s"', (response, remedy) => {
  const { code, message } = errorOf({ ...noResponse(new Error('failed')), ...response }, 'list');
  expect(code).toBe('API_UNREACHABLE');
  expect(message).toContain(remedy);
});
