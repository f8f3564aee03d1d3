/**
 * An application for tests of `leasehold run`. The first argument selects how the application exits; by default it
 * waits to be killed. The other arguments name the locks to acquire. The application prints its state.
 */
import { connect } from '../../../src/index.ts';

const [ending = '', ...locks] = process.argv.slice(2);
const election = process.env.ELECTION;
const namespaces = (process.env.NAMESPACES ?? '').split(' ');
const crashDelay = process.env.CRASH_DELAY;
const kubeconfig = process.env.OWN_KUBECONFIG;

const clients = await Promise.all(
  namespaces.map((namespace) =>
    connect({
      namespace,
      ...(kubeconfig === undefined ? {} : { kubeconfig }),
      ...(crashDelay === undefined ? {} : { crashDelay }),
      ttl: '600s',
      identity: 'supervised',
      onEvent: (event) => {
        if (event.type === 'waiting') print(`waiting ${event.lock}`);
      },
    }),
  ),
);
const held = await Promise.all(
  clients.flatMap((client) => locks.map((lock) => client.lock(lock).acquire())),
);
const [first] = held;
if (election !== undefined) {
  const term = await clients[0]?.election(election).acquire();
  print(`leading ${term?.fence ?? 0}`);
}
print(`held ${process.pid} ${first?.fence ?? 0}`);
// Exit eventually, in case a failed test leaves this process running. The delay is longer than any test.
setTimeout(() => process.exit(1), 600_000);

if (ending === 'abort') process.abort();
if (ending === 'exit') process.exit(3);
if (ending === 'close') {
  await Promise.all(clients.map((client) => client.close()));
  process.exit(4);
}
if (ending === 'drain') {
  process.on('SIGTERM', () => {
    print('draining');
  });
}
if (ending === 'exec') process.execve?.('/bin/sh', ['sh', '-c', 'echo replaced; exec sleep 1000']);

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
