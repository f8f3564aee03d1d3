import { buffer } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { AnswerReader } from '../../../src/kube/transport/answer-reader.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();

/** Small answers say their length, and large ones come in chunks. */
test.each([10, 2_000])('a Lease with %i letters is read, cut at any byte', async (letters) => {
  const { cluster, namespace, create } = fixture();
  const annotations = { text: 'é'.repeat(letters) };
  await create({ metadata: { name: 'cut', annotations }, spec: {} });
  const { hostname: host, port } = new URL(cluster.url);
  const socket = connect({ host, port: Number(port), ca: cluster.ca });
  socket.write(
    `GET /apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/cut HTTP/1.1\r\n` +
      `host: ${host}\r\nauthorization: Bearer ${cluster.adminToken}\r\nconnection: close\r\n\r\n`,
  );
  const bytes = await buffer(socket);
  const bodies = new Set<string>();
  for (let cut = 0; cut <= bytes.length; cut += 1) {
    const reader = new AnswerReader();
    const answer = reader.read(bytes.subarray(0, cut)) ?? reader.read(bytes.subarray(cut));
    bodies.add(answer?.bytes.toString() ?? 'null');
  }
  const leases = [...bodies].map((body): unknown => JSON.parse(body));
  expect(leases).toMatchObject([{ metadata: { annotations } }]);
});
