import type { ClientHttp2Session, IncomingHttpHeaders } from 'node:http2';

/** Makes a unary gRPC call. Each message is prefixed with a compression flag and its length. */
export async function call(
  session: ClientHttp2Session,
  method: string,
  message: Buffer,
): Promise<Buffer> {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  const stream = session.request({
    ':method': 'POST',
    ':path': method,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  let status: unknown;
  stream.on('trailers', (trailers: IncomingHttpHeaders) => {
    status = trailers['grpc-status'];
  });
  stream.end(Buffer.concat([prefix, message]));
  const parts: Buffer[] = [];
  for await (const part of stream) parts.push(part as Buffer);
  if (status !== '0') throw new Error(`${method}: status ${String(status)}`);
  return Buffer.concat(parts).subarray(prefix.length);
}

/** Encodes a protobuf field whose value is a number, or a buffer of at most 127 bytes. */
export function field(number: number, value: Buffer | number): Buffer {
  if (typeof value !== 'number') {
    return Buffer.concat([Buffer.from([(number << 3) | 2, value.length]), value]);
  }
  const bytes = [number << 3];
  let rest = value;
  for (; rest > 127; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 128);
  return Buffer.from([...bytes, rest]);
}

/** Returns the value of the second protobuf field in an etcd response. The first field is the response header. */
export function secondField(response: Buffer): Buffer {
  const at = 2 + (response[1] ?? 0);
  return response.subarray(at + 2, at + 2 + (response[at + 1] ?? 0));
}
