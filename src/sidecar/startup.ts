import type { ConnectOptions } from '../client/options.ts';
import { printMessage } from '../cli-runtime/stderr.ts';
import { systemClock } from '../kube/system-clock.ts';
import { rejectOnAbort } from '../util/abort.ts';
import { isLeaseholdError, LeaseholdError, type LeaseholdErrorCode } from '../util/errors.ts';

/** How long the permission check may delay the start of a Pod, if the API server does not respond. */
const CHECK_TIMEOUT_MS = 2_000;
const TEMPORARY_ERRORS: readonly LeaseholdErrorCode[] = [
  'API_UNREACHABLE',
  'API_ERROR',
  'UNAUTHORIZED',
];

/**
 * Creates the client of a sidecar. In a Pod, this must not need the API server: the other containers start only after the
 * sidecar, and one of them may be the mesh proxy through which the API server is reached.
 *
 * The permissions are still checked once, so that a missing role stops a rollout. If that check gets no response, a
 * missing role shows as a 403 on requests. Outside a Pod, every error is thrown.
 */
export async function connectSidecar<Client extends { close(): Promise<void> }>(
  connect: (options: ConnectOptions) => Promise<Client>,
  { env = process.env, clock = systemClock(), log = printMessage } = {},
): Promise<Client> {
  if (env.KUBERNETES_SERVICE_HOST === undefined) return connect({});
  // This client comes first, so that loading the library does not count towards the timeout.
  const unchecked = await connect({ checkPermissions: false });
  const timeout = new AbortController();
  const cancelTimeout = clock.schedule(CHECK_TIMEOUT_MS, () =>
    timeout.abort(new LeaseholdError('API_UNREACHABLE', 'the API server does not respond')),
  );
  const checking = connect({ connectTimeout: 0 });
  try {
    await rejectOnAbort(checking, timeout.signal);
  } catch (error) {
    if (isLeaseholdError(error) && TEMPORARY_ERRORS.includes(error.code)) {
      log(`warning: starting without a permission check: ${error.message}`);
      // Requests report their own errors, so a late result is not needed.
      checking.then((late) => late.close()).catch(() => undefined);
      return unchecked;
    }
  } finally {
    cancelTimeout();
  }
  // Prefer the checked client: it knows its permissions, and so retries the false denials of a restarting API server.
  await unchecked.close();
  return checking;
}
