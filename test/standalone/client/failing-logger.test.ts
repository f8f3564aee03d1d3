import { expect, it, vi } from 'vitest';
import { warnTo } from '../../../src/client/warn.ts';

it('a logger that throws does not fail the call that warns', () => {
  const log = vi.fn(() => {
    throw new Error('the log is closed');
  });
  warnTo({ debug: log, info: log, warn: log, error: log })('a problem');
  expect(log).toHaveBeenCalledExactlyOnceWith({}, 'a problem');
});
