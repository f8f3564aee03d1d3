import { expect, onTestFinished, vi } from 'vitest';
import { isLeaseholdError, type LeaseholdErrorCode } from '../../../src/util/errors.ts';

/**
 * Matches a LeaseholdError with this code. The error message must contain `text`, or match it if `text` is a regular
 * expression.
 */
export function failure(code: LeaseholdErrorCode, text: string | RegExp = ''): Error {
  const fits = (error: unknown): boolean =>
    isLeaseholdError(error, code) &&
    (typeof text === 'string' ? error.message.includes(text) : text.test(error.message));
  return expect.toSatisfy(fits, `${code}: ${String(text)}`) as Error;
}

/** Captures process warnings instead of printing them, until the test ends. */
export function processWarnings(): string[] {
  const warnings: string[] = [];
  const spy = vi.spyOn(process, 'emitWarning');
  spy.mockImplementation((...words: unknown[]) => void warnings.push(words.map(String).join()));
  onTestFinished(() => spy.mockRestore());
  return warnings;
}

/** A logger, and the lines that it has written. */
export function recordingLogger() {
  const lines: { level: string; fields: object; message: string }[] = [];
  const at = (level: string) => (fields: object, message: string) => {
    lines.push({ level, fields, message });
  };
  const logger = { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
  return { logger, lines };
}
