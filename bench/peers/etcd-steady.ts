import { connect, type ClientHttp2Session } from 'node:http2';
import { setTimeout as sleep } from 'node:timers/promises';
import { serveSteadyLoad } from '../lock-server/steady-load.ts';
import { call, field, secondField } from './etcd-client.ts';

/** The defaults of etcd's own client: the session TTL in seconds, and the reconnect delay in milliseconds. */
const ttl = 60;
const reconnectMilliseconds = 1_000;

const connected: ClientHttp2Session[] = [];
let isOver = false;
let turn = 0;

function dial(port: string): void {
  const session = connect(`http://127.0.0.1:${port}`);
  session.on('connect', () => connected.push(session));
  // Ignore the error: a `close` event follows, and its handler reconnects.
  session.on('error', () => undefined);
  session.on('close', () => {
    const at = connected.indexOf(session);
    if (at >= 0) connected.splice(at, 1);
    if (!isOver) setTimeout(dial, reconnectMilliseconds, port);
  });
}

/** Sends requests to the members round-robin, like etcd's own client. */
function send(method: string, message: Buffer): Promise<Buffer> {
  turn += 1;
  const session = connected[turn % connected.length];
  return session
    ? call(session, method, message)
    : Promise.reject(new Error('no member is connected'));
}

const ports = (process.env.PEER_PORTS ?? '').split(',');
ports.forEach(dial);
while (connected.length < ports.length) await sleep(10);
const lease = process.pid;
await send('/etcdserverpb.Lease/LeaseGrant', Buffer.concat([field(1, ttl), field(2, lease)]));
setInterval(
  () => void send('/etcdserverpb.Lease/LeaseKeepAlive', field(1, lease)).catch(() => undefined),
  (ttl * 1_000) / 3,
);

serveSteadyLoad(
  async (name) => {
    const request = Buffer.concat([field(1, Buffer.from(name)), field(2, lease)]);
    const key = secondField(await send('/v3lockpb.Lock/Lock', request));
    return {
      get valid() {
        return send('/etcdserverpb.KV/Range', field(1, key)).then(
          (response) => secondField(response).length > 0,
        );
      },
      release: () => send('/v3lockpb.Lock/Unlock', field(1, key)),
    };
  },
  () => {
    isOver = true;
    for (const session of connected) session.destroy();
    return Promise.resolve();
  },
);
