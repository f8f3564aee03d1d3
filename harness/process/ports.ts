import { createServer } from 'node:net';
import { randomInt } from 'node:crypto';

// These ports are below the ephemeral range (32768 and up on Linux). An outgoing connection therefore cannot take the
// API server's port during a restart.
const firstPort = 20_000;
const lastPort = 30_000;

/** A port of the loopback interface on which nothing listens. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(firstPort, lastPort);
    if (await isFree(port)) {
      return port;
    }
  }
}

async function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => {
      resolve(false);
    });
    server.listen(port, '127.0.0.1', () => {
      server.close(() => {
        resolve(true);
      });
    });
  });
}
