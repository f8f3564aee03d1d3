import { onNextTick } from '../../src/util/soon.ts';
import {
  FLUSH_THRESHOLD,
  LineSplitter,
  partitionOf,
} from '../../src/lock-server/server/messages.ts';
import type { Channel, Endpoint } from '../../src/lock-server/server/network.ts';
import { dial, tlsNetwork } from '../../src/lock-server/server/tls-network.ts';
import { serve } from '../../harness/process/worker.ts';
import { crowd, oneByOne } from './pairs.ts';

// A baseline: the cost of exchanging lock messages between Node.js processes, without any lock state or validation.

type Message = readonly [kind: string, partition: number, id: number, ...more: unknown[]];
type Send = (message: Message) => void;

const servers: Send[] = [];
const waiting = new Map<number, () => void>();
let ids = 0;

/** Batches the messages of one event loop turn into a single write. */
function sender(channel: Channel): Send {
  let out = '';
  const flush = (): void => {
    if (out !== '') channel.write(out);
    out = '';
  };
  return (message) => {
    if (out === '') onNextTick(flush);
    out += `${JSON.stringify(message)}\n`;
    if (out.length >= FLUSH_THRESHOLD) flush();
  };
}

function listener(take: Send) {
  const lines = new LineSplitter();
  return {
    received(text: string): void {
      for (const line of lines.push(text) ?? []) take(JSON.parse(line) as Message);
    },
    closed: () => undefined,
  };
}

function request(message: Message): Promise<void> {
  servers[message[1] % servers.length]?.(message);
  return new Promise((resolve) => waiting.set(message[2], resolve));
}

async function pair(name: string): Promise<void> {
  const [partition, id] = [partitionOf(name), (ids += 1)];
  await request(['get', partition, id, name, 'exclusive', 1, 1, null]);
  await request(['free', partition, id]);
}

serve({
  async listen(): Promise<Endpoint> {
    const { address, key } = await tlsNetwork({ port: 0, host: '127.0.0.1' }).listen((channel) => {
      const send = sender(channel);
      return listener(([kind, partition, id]) =>
        send(kind === 'get' ? ['got', partition, id, 31_000_000, id] : ['freed', partition, id]),
      );
    });
    return { address, key };
  },

  connect: (endpoint: Endpoint) =>
    new Promise((opened) => {
      const responses = listener(([, , id]) => {
        waiting.get(id)?.();
        waiting.delete(id);
      });
      servers.push(sender(dial(endpoint, { ...responses, opened: () => opened(true) })));
    }),

  oneByOne: (pairs: number) => oneByOne(pair, pairs),
  crowd: (milliseconds: number) => crowd(pair, milliseconds),
  stop: () => Promise.resolve(),
});
