import type { AgentOptions } from 'node:https';
import type { Clock } from '../../util/clock.ts';
import type { ClusterAccess } from '../transport/sockets.ts';
import { contents, isFields } from './kubeconfig-fields.ts';
import type { KubeconfigContext } from './kubeconfig-context.ts';
import { reread } from './reread.ts';
import { backoffDelay } from '../../util/backoff.ts';

/**
 * Soft limit on concurrent calls of a credential plugin. If a call seems stuck, the plugin is called again. Once this
 * many calls are running, the wait before the next call doubles with each running call.
 */
const MAX_CONCURRENT_CALLS = 3;
/** A plugin that does not return within this time is considered stuck. */
const STUCK_AFTER_MS = 30_000;
/**
 * The initial backoff before the credential plugin is called again. The backoff applies after a call has failed, or
 * after a 401 has caused a call. It starts well below a session TTL, so that a transient failure does not make this
 * process lose its locks. It doubles up to several minutes, because some plugins open a browser tab on every call. Only
 * a successful request resets it, because a plugin can keep returning a token that the API server rejects.
 */
const BACKOFF = { initialMs: 1_000, maxMs: 5 * 60_000 };
const NO_CERTIFICATE: Certificate = {};

export type Certificate = Pick<AgentOptions, 'cert' | 'key'>;

export interface Credentials {
  /**
   * A client certificate from a plugin, which overrides the one in the kubeconfig. The getter returns the same object
   * until the certificate changes.
   */
  readonly certificate: Certificate;
  readonly authorization: ClusterAccess['authorization'];
  readonly onAccepted?: () => void;
}

/** Credentials from an exec plugin or a library. */
export interface ObtainedCredentials {
  readonly authorization: string | undefined;
  readonly certificate: Certificate;
  /**
   * When to refresh the credentials, by the wall clock. If undefined, they are refreshed only when the server rejects
   * them.
   */
  readonly expiresAt: number | undefined;
}

export interface CredentialSource {
  /** @param refused - whether the API server has rejected the previous credentials */
  obtain(refused: boolean): Promise<ObtainedCredentials>;
  /** Whether the source may prompt the user. If so, calls of `obtain()` never run concurrently. */
  readonly interactive: boolean;
}

/**
 * Caches the credentials of `source`. They are obtained on first use, on expiry and after a 401. Concurrent requests
 * share one call of `source.obtain()`.
 *
 * @param first - initial credentials, used until they are rejected
 */
export function cachedCredentials(
  source: CredentialSource,
  clock: Clock,
  first?: ObtainedCredentials,
): Credentials {
  let last = first;
  let calledAt = 0;
  let pending: Promise<ObtainedCredentials> | undefined;
  /**
   * `at` is the time at which the latest `obtain()` call ended. `backsOff` is whether the next call must wait for a
   * backoff. Undefined while the latest call is running.
   */
  let ended: { readonly at: number; readonly backsOff: boolean } | undefined;
  /**
   * Number of `obtain()` calls that failed or were caused by a 401. The count is reset when the API server accepts a
   * request.
   */
  let retries = 0;
  let running = 0;
  const backoff = (): number => backoffDelay(BACKOFF, Math.max(0, retries - 1));
  const start = (refused: boolean): Promise<ObtainedCredentials> => {
    calledAt = clock.now();
    ended = undefined;
    running += 1;
    const end = (backsOff: boolean): void => {
      running -= 1;
      if (backsOff) retries += 1;
      if (pending === result) ended = { at: clock.now(), backsOff };
    };
    const result = source.obtain(refused).then(
      (obtained) => {
        end(refused);
        return obtained;
      },
      (error: unknown) => {
        end(true);
        throw error;
      },
    );
    return result;
  };
  const canRunAgain = (): boolean => {
    if (ended) return !ended.backsOff || clock.now() - ended.at >= backoff();
    const stuckAfter = STUCK_AFTER_MS * 2 ** Math.max(0, running - MAX_CONCURRENT_CALLS + 1);
    return !source.interactive && clock.now() - calledAt > Math.max(stuckAfter, backoff());
  };
  return {
    get certificate() {
      return last?.certificate ?? NO_CERTIFICATE;
    },
    async authorization(refused) {
      if (canRunAgain()) pending = undefined;
      const isExpired = last?.expiresAt !== undefined && clock.wall() >= last.expiresAt;
      if (!last || refused || isExpired) {
        pending ??= start(refused);
        last = await pending;
      }
      return last.authorization;
    },
    onAccepted() {
      retries = 0;
    },
  };
}

/**
 * Returns the credentials of a kubeconfig user. A user may have a plugin in addition to a token or certificate. The
 * plugin is then called only after the API server has rejected the token or certificate.
 *
 * @throws LeaseholdError `CONFIGURATION` if a file cannot be read, or no plugin can run
 */
export async function credentialsOf(config: KubeconfigContext, clock: Clock): Promise<Credentials> {
  const { user } = config;
  if (isFields(user.exec)) {
    const { execPlugin } = await import('./exec-plugin.ts');
    const plugin = execPlugin(config, user.exec, clock);
    const { token } = user;
    const hasCertificate = user.certData ?? user.certFile;
    const own = { authorization: bearer(token), certificate: {}, expiresAt: undefined };
    return cachedCredentials(plugin, clock, (token ?? hasCertificate) ? own : undefined);
  }
  if (isFields(user.authProvider)) {
    // Loaded on demand, because it includes client-node's authenticators and an OIDC client.
    const { authProvider } = await import('./auth-provider.ts');
    return cachedCredentials(authProvider(config, clock), clock);
  }
  return { certificate: {}, authorization: staticAuthorization(config, clock) };
}

function staticAuthorization(
  { source, user }: KubeconfigContext,
  clock: Clock,
): ClusterAccess['authorization'] {
  const token = bearer(user.token);
  const file = user.tokenFile;
  if (file !== undefined) {
    // Use the inline token of the kubeconfig until the file can be read.
    return reread(clock, () => bearer(contents(source, 'tokenFile', file).toString()), token);
  }
  const { username: name, password } = user;
  if (token !== undefined || (name ?? password) === undefined) return () => token;
  const basic = Buffer.from(`${name ?? ''}:${password ?? ''}`).toString('base64');
  return () => `Basic ${basic}`;
}

function bearer(token: string | undefined): string | undefined {
  return token === undefined ? undefined : `Bearer ${token.trim()}`;
}
