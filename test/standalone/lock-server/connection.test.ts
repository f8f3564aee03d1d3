import { expect, it } from 'vitest';
import { Connection } from '../../../src/lock-server/server/connection.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';

it("after losing a partition, a lock server closes the connection instead of sending that partition's messages", () => {
  const written: string[] = [];
  const channel = {
    backlog: 0,
    write: (text: string) => written.push(text),
    end: () => written.push('end'),
    destroy: () => written.push('broken'),
    pause: () => undefined,
    resume: () => undefined,
  };
  const owner = {
    onData: () => undefined,
    message: () => undefined,
    closed: () => undefined,
    ownsAll: (partitions: number) => (partitions & 4) === 0,
  };
  const connection = new Connection(channel, owner, new VirtualHost(new VirtualTime()));
  connection.send(['beat', 1, [[1, 7]]], 1 << 1);
  connection.flush();
  expect(written.splice(0)).toEqual(['["beat",1,[[1,7]]]\n']);
  connection.send(['beat', 2, [[1, 7]]], 1 << 1);
  connection.send(['got', 2, 5, 7, 1], 1 << 2);
  connection.flush();
  expect(written).toEqual(['broken']);
});
