import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { AnswerReader, type Answer } from '../../../src/kube/transport/answer-reader.ts';
import { forAll } from './budget.ts';
import { mangle, mangling } from './mangling.ts';

const BODY = '{"kind":"Lease","metadata":{"name":"lock"}}';
const DATE = 'Mon, 21 Dec 2026 06:00:00 GMT';

/** As kube-apiserver sends them, and load balancers in front of it. */
const ANSWERS: Record<string, readonly [text: string, answer: Partial<Answer>, keepFor: number]> = {
  short: [
    `HTTP/1.1 200 OK\r\nAudit-Id: 7f1c\r\nContent-Type: application/json\r\nDate: ${DATE}\r\nContent-Length: 43\r\n\r\n${BODY}`,
    { status: 200, headers: expect.objectContaining({ date: DATE }) as Answer['headers'] },
    Infinity,
  ],
  'in chunks': [
    `HTTP/1.1 201 Created\r\nTransfer-Encoding: chunked\r\n\r\n14\r\n${BODY.slice(0, 20)}\r\n17;a=b\r\n${BODY.slice(20)}\r\n0\r\nX: y\r\n\r\n`,
    { status: 201 },
    Infinity,
  ],
  'after hints': [
    `HTTP/1.1 103 Early Hints\r\nLink: </x>\r\n\r\nHTTP/1.1 200\r\nKeep-Alive: timeout=5\r\ncontent-length:43 \r\n\r\n${BODY}`,
    { status: 200 },
    4_000,
  ],
  'until the end': [`HTTP/1.0 200 OK\r\n\r\n${BODY}`, { status: 200 }, 0],
  'before the server goes': [
    `HTTP/1.1 429 Too Many Requests\r\nConnection: close\r\nRetry-After: 1\r\nContent-Length: 43\r\n\r\n${BODY}`,
    { status: 429, headers: expect.objectContaining({ 'retry-after': '1' }) as Answer['headers'] },
    0,
  ],
};

interface Result {
  readonly answer: Answer | undefined;
  readonly keepFor: number;
}

/** Reads the pieces, and then the end of the connection. */
function read(...pieces: readonly Buffer[]): Result | string {
  const reader = new AnswerReader();
  try {
    let answer: Answer | undefined;
    for (const piece of pieces) answer ??= reader.read(piece);
    answer ??= reader.close();
    return { answer, keepFor: reader.keepFor };
  } catch (error) {
    return String(error);
  }
}

describe('an answer', () => {
  it.each(Object.entries(ANSWERS))(
    '%s: is the same in any two pieces',
    (_, [text, answer, keepFor]) => {
      const bytes = Buffer.from(text);
      for (let cut = 0; cut <= bytes.length; cut += 1) {
        const result = read(bytes.subarray(0, cut), bytes.subarray(cut));
        expect(result).toMatchObject({ keepFor, answer });
        expect((result as Result).answer?.bytes.toString()).toBe(BODY);
      }
    },
  );

  it('means the same in any pieces, or nothing, whatever befell it', async () => {
    const texts = Object.values(ANSWERS).map(([text]) => Buffer.from(text));
    await forAll(300, [fc.constantFrom(...texts), mangling, fc.nat()], (text, how, at) => {
      const bytes = mangle(text, how);
      const cut = at % (bytes.length + 1);
      const whole = read(bytes);
      const cutUp = read(bytes.subarray(0, cut), bytes.subarray(cut));
      if (typeof whole === 'string') expect(typeof cutUp).toBe('string');
      else expect((cutUp as Result).answer).toEqual(whole.answer);
    });
  });
});
