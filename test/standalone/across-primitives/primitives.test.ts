import { beforeAll, expect } from 'vitest';
import type { Duration, LeaseholdEvent } from '../../../src/index.ts';
import { TestCluster, type WholeAnswer } from '../../../src/testing/index.ts';
import { primitives } from '../../integration/across-primitives/primitives.ts';
import type { Requester } from '../../../harness/cluster/helpers.ts';

const virtual = new TestCluster();

const request: Requester['request'] = (method, url, sent) => {
  const authorization = `Bearer ${virtual.handler.tokens.ofUser('admin')}`;
  const headers = { authorization, 'content-type': 'application/json' };
  const answer = virtual.handler.handle({ method, url, headers, body: JSON.stringify(sent) });
  const { status, body } = answer as WholeAnswer;
  return Promise.resolve({ status, body: JSON.parse(body) as unknown });
};

const events: LeaseholdEvent[] = [];
const join = (name: string, ttl: Duration) =>
  Promise.resolve(virtual.process(name, { ttl, onEvent: (event) => void events.push(event) }));

// No request is slow in virtual time, so no session may stay because of an abandoned attempt.
// This cleanup runs after the one that closes the clients, whereas `afterAll` would run before it.
beforeAll(() => () => {
  const started = events.filter((event) => event.type === 'session-started');
  const ended = events.filter((event) => event.type === 'session-ended');
  expect(started).not.toHaveLength(0);
  expect(ended.map(({ deleted }) => deleted)).toEqual(Array(started.length).fill(true));
});

primitives(
  () => ({ cluster: { request }, namespace: 'default', join }),
  (work) => virtual.settled(work),
);
