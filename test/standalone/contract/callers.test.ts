// @module-tag long
import { describe } from 'vitest';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import { callbackApis } from './callback-apis.ts';
import { testCallers } from './callers.ts';

describe.each(callbackApis(Redlock))('%s', (_, connect, traits) => {
  testCallers(connect, traits);
});
