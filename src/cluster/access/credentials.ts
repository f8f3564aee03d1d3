import type { AgentOptions } from 'node:https';
import type { Clock } from '../../base/clock.ts';
import type { ClusterAccess } from '../sockets.ts';
import { contents, isFields, text } from './kubeconfig-fields.ts';
import type { KubeconfigContext } from './kubeconfig-file.ts';
import { reread } from './reread.ts';

/** Number of calls that may hang side by side. Each further one starts after twice the time. */
const MOST_AT_ONCE = 3;
/** A program that does not answer within this time is considered stuck. */
const PATIENCE_MS = 30_000;
/** After a failure or a second refusal, the program is not called again for this time. */
const PAUSE_MS = 1_000;
const NO_CERTIFICATE: Certificate = {};

export type Certificate = Pick<AgentOptions, 'cert' | 'key'>;

export interface Credentials {
  /** Replaces the certificate in the kubeconfig. It is the same object until it changes. */
  readonly certificate: Certificate;
  readonly authorization: ClusterAccess['authorization'];
}

/** Credentials from a program or a library. */
export interface Given {
  readonly authorization: string | undefined;
  readonly certificate: Certificate;
  /** When to ask for new ones, by the wall clock. If undefined, only when they are refused. */
  readonly expiresAt: number | undefined;
}

export interface CredentialSource {
  /** @param refused - whether the API server has refused the last ones */
  obtain(refused: boolean): Promise<Given>;
  /** Whether it may ask a person. Then no other call runs beside it. */
  readonly interactive: boolean;
}

/**
 * Gets credentials when they are first needed, have expired or were refused. All waiting requests share one call.
 *
 * @param first - used until they are refused
 */
export function givenCredentials(
  source: CredentialSource,
  clock: Clock,
  first?: Given,
): Credentials {
  let last = first;
  let calledAt = 0;
  let asking: Promise<Given> | undefined;
  /** Until when the last answer is valid. Undefined without an answer. */
  let standsUntil: number | undefined;
  let running = 0;
  const start = (refused: boolean): Promise<Given> => {
    calledAt = clock.now();
    standsUntil = undefined;
    running += 1;
    const end = (pause: number): void => {
      running -= 1;
      if (asking === answer) standsUntil = clock.now() + pause;
    };
    const answer = source.obtain(refused).then(
      (given) => {
        end(refused ? PAUSE_MS : 0);
        return given;
      },
      (error: unknown) => {
        end(PAUSE_MS);
        throw error;
      },
    );
    return answer;
  };
  const isOver = (): boolean => {
    if (standsUntil !== undefined) return clock.now() >= standsUntil;
    const patience = PATIENCE_MS * 2 ** Math.max(0, running - MOST_AT_ONCE + 1);
    return !source.interactive && clock.now() - calledAt > patience;
  };
  return {
    get certificate() {
      return last?.certificate ?? NO_CERTIFICATE;
    },
    async authorization(refused) {
      if (isOver()) asking = undefined;
      const isExpired = last?.expiresAt !== undefined && clock.wall() >= last.expiresAt;
      if (!last || refused || isExpired) {
        asking ??= start(refused);
        last = await asking;
      }
      return last.authorization;
    },
  };
}

/**
 * The credentials of a kubeconfig's user. If the user has a token or certificate and a plugin, the
 * plugin is called only when the others are refused.
 *
 * @throws LeaseholdError `CONFIGURATION` if a file cannot be read, or no plugin can run
 */
export async function credentialsOf(config: KubeconfigContext, clock: Clock): Promise<Credentials> {
  const { user } = config;
  if (isFields(user.exec)) {
    const { execPlugin } = await import('./exec-plugin.ts');
    const plugin = execPlugin(config, user.exec, clock);
    const token = text(user, 'token');
    const hasCertificate =
      text(user, 'client-certificate-data') ?? text(user, 'client-certificate');
    const own = { authorization: bearer(token), certificate: {}, expiresAt: undefined };
    return givenCredentials(plugin, clock, (token ?? hasCertificate) ? own : undefined);
  }
  if (isFields(user['auth-provider'])) {
    // It loads a client library, which takes a third of a second and 90 MiB.
    const { authProvider } = await import('./auth-provider.ts');
    return givenCredentials(authProvider(config, clock), clock);
  }
  return { certificate: {}, authorization: ownAuthorization(config, clock) };
}

function ownAuthorization(
  { source, user }: KubeconfigContext,
  clock: Clock,
): ClusterAccess['authorization'] {
  const token = bearer(text(user, 'token'));
  const file = text(user, 'tokenFile');
  if (file !== undefined) {
    // The token in the kubeconfig counts until the file can be read.
    return reread(clock, () => bearer(contents(source, 'tokenFile', file).toString()), token);
  }
  const name = text(user, 'username');
  const password = text(user, 'password');
  if (token !== undefined || (name ?? password) === undefined) return () => token;
  const basic = Buffer.from(`${name ?? ''}:${password ?? ''}`).toString('base64');
  return () => `Basic ${basic}`;
}

function bearer(token: string | undefined): string | undefined {
  return token === undefined ? undefined : `Bearer ${token.trim()}`;
}
