import { Duplex } from 'node:stream';
import type { ApiAnswer, ApiRequest } from '../../../src/testing/api-server/api-request.ts';

const WATCH_DELAY_MS = 2;

/** An HTTP/1.1 connection in memory, which Node's agent takes for a socket. */
export class Connection extends Duplex {
  readonly #serve: (request: ApiRequest) => Promise<ApiAnswer>;
  readonly #isDead: () => boolean;
  #input = '';
  #isWatch = false;

  /** @param isDead - whether the connection now drops all bytes, in both directions */
  constructor(
    serve: (request: ApiRequest) => Promise<ApiAnswer>,
    isDead: (isWatch: boolean) => boolean,
  ) {
    super({ read: () => undefined });
    this.#serve = serve;
    this.#isDead = () => isDead(this.#isWatch);
    for (const name of ['setNoDelay', 'setKeepAlive', 'setTimeout', 'ref', 'unref'])
      Object.assign(this, { [name]: () => this });
  }

  override _write(bytes: Buffer, _: string, done: () => void): void {
    this.#input += bytes.toString();
    const request = parseRequest(this.#input);
    if (request && !this.#isDead()) {
      this.#input = '';
      void this.#serve(request).then((response) => this.#respond(response));
    }
    done();
  }

  #respond(response: ApiAnswer): void {
    if (this.destroyed) return;
    const headers = Object.entries({ ...response.headers, 'transfer-encoding': 'chunked' })
      .filter(([name]) => name !== 'content-length')
      .map(([name, value]) => `${name}: ${value}\r\n`);
    const head = `HTTP/1.1 ${response.status} -\r\n${headers.join('')}\r\n`;
    if ('body' in response) {
      this.#send(head + chunkOf(response.body) + chunkOf(''));
      return;
    }
    this.#send(head);
    this.#isWatch = true;
    const write = (line: string): void => {
      setTimeout(() => this.#send(chunkOf(line)), WATCH_DELAY_MS);
    };
    this.on('close', response.open({ write, end: () => write('') }));
  }

  #send(text: string): void {
    if (!this.destroyed && !this.#isDead()) this.push(text);
  }
}

/** Returns undefined while the request is incomplete. */
function parseRequest(input: string): ApiRequest | undefined {
  const end = input.indexOf('\r\n\r\n');
  if (end === -1) return undefined;
  const [first = '', ...lines] = input.slice(0, end).split('\r\n');
  const [method = '', url = ''] = first.split(' ');
  const headers: Record<string, string | undefined> = {};
  for (const [name = '', value] of lines.map((line) => line.split(': ')))
    headers[name.toLowerCase()] = value;
  const body = input.slice(end + 4);
  const isComplete = Buffer.byteLength(body) >= Number(headers['content-length'] ?? 0);
  return isComplete ? { method, url, headers, body } : undefined;
}

function chunkOf(text: string): string {
  return `${Buffer.byteLength(text).toString(16)}\r\n${text}\r\n`;
}
