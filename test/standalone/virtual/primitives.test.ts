import type { Duration } from '../../../src/index.ts';
import { TestCluster, type WholeAnswer } from '../../../src/testing/index.ts';
import { primitives } from '../../integration/any-server/primitives.ts';
import type { Requester } from '../../../harness/cluster/helpers.ts';

const virtual = new TestCluster();

const request: Requester['request'] = (method, url, sent) => {
  const authorization = `Bearer ${virtual.handler.tokens.ofUser('admin')}`;
  const headers = { authorization, 'content-type': 'application/json' };
  const answer = virtual.handler.handle({ method, url, headers, body: JSON.stringify(sent) });
  const { status, body } = answer as WholeAnswer;
  return Promise.resolve({ status, body: JSON.parse(body) as unknown });
};

const join = (name: string, ttl: Duration) => Promise.resolve(virtual.process(name, { ttl }));

primitives(
  () => ({ cluster: { request }, namespace: 'default', join }),
  (work) => virtual.settled(work),
);
