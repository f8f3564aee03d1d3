import { createSocket } from 'node:dgram';
import { once } from 'node:events';

/** Returns the local address at which `host` can reach this machine: the source address of the route to `host`. */
export async function ownAddressFor(host: string): Promise<string> {
  const socket = createSocket('udp4');
  try {
    // Connecting a UDP socket sends nothing, so the port is arbitrary.
    socket.connect(9, host);
    await once(socket, 'connect');
    return socket.address().address;
  } finally {
    socket.close();
  }
}
