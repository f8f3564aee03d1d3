import { invalid } from '../util/errors.ts';

/**
 * Parses a port number.
 *
 * @param flag - the name to use in the error message
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function portOf(flag: string, text: string, min: 0 | 1 = 0): number {
  const port = Number(text);
  if (text.trim() !== '' && Number.isInteger(port) && port >= min && port < 65_536) return port;
  throw invalid(`${flag} must be a number from ${String(min)} to 65535, not ${text}`);
}

/**
 * The port of the sidecar: `--port`, otherwise `LEASEHOLD_SIDECAR_PORT`, otherwise 7117.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function sidecarPort(flag: string | undefined, env: NodeJS.ProcessEnv): number {
  if (flag !== undefined) return portOf('--port', flag);
  const text = env.LEASEHOLD_SIDECAR_PORT ?? '';
  // Ignore a URL. If a Service is named leasehold-sidecar, the kubelet sets this variable to `tcp://IP:PORT`.
  return text === '' || text.includes('://') ? 7117 : portOf('LEASEHOLD_SIDECAR_PORT', text);
}
