import { createHmac, timingSafeEqual } from 'node:crypto';
import { isJsonObject, textAt, type KubeObject } from './object.ts';

/** The authenticated user of a request. */
export interface UserInfo {
  readonly username: string;
  readonly uid?: string;
  readonly groups: readonly string[];
  readonly extra?: Readonly<Record<string, readonly string[]>>;
}

/** The objects that a service account token is bound to. */
export interface PodBinding {
  readonly namespace: string;
  readonly serviceAccount: { readonly name: string; readonly uid: string };
  readonly pod?: { readonly name: string; readonly uid: string };
  readonly node?: { readonly name: string };
}

export function podBinding(
  pod: KubeObject,
  serviceAccount: PodBinding['serviceAccount'],
): PodBinding {
  const { namespace = '', name = '', uid = '' } = pod.metadata;
  const node = textAt(pod, 'spec', 'nodeName');
  const onNode = node === '' ? {} : { node: { name: node } };
  return { namespace, serviceAccount, pod: { name, uid }, ...onNode };
}

const ISSUER = 'https://kubernetes.default.svc.cluster.local';

interface Claims {
  readonly sub?: string;
  readonly exp?: number;
  readonly groups?: readonly string[];
  readonly 'kubernetes.io'?: Pick<PodBinding, 'pod' | 'node'> & {
    readonly namespace?: string;
    readonly serviceaccount?: PodBinding['serviceAccount'];
  };
}

/**
 * Creates and checks bearer tokens. The tokens are JWTs signed with HMAC, so the server does not have to store them.
 * Real clusters sign with RSA, but clients do not check the signature.
 */
export class Tokens {
  readonly #key: string;

  constructor(key: string) {
    this.#key = key;
  }

  /** Creates a token for a user. The user belongs to `groups` and to `system:authenticated`. */
  ofUser(username: string, groups: readonly string[] = []): string {
    return this.#sign({ iss: ISSUER, sub: username, groups });
  }

  /**
   * A service account token like the one that the kubelet mounts.
   *
   * @param wall - current time: milliseconds since the epoch
   * @param lifetime - seconds
   * @param id - unique id of the token
   */
  ofPod(binding: PodBinding, wall: number, lifetime: number, id: string): string {
    const { namespace, serviceAccount, pod, node } = binding;
    const now = Math.floor(wall / 1_000);
    return this.#sign({
      aud: [ISSUER],
      exp: now + lifetime,
      iat: now,
      iss: ISSUER,
      jti: id,
      'kubernetes.io': {
        namespace,
        ...(node && { node }),
        ...(pod && { pod }),
        serviceaccount: serviceAccount,
      },
      nbf: now,
      sub: `system:serviceaccount:${namespace}:${serviceAccount.name}`,
    });
  }

  /**
   * Returns the owner of a token. Returns undefined if the token is invalid or expired, or if the token's Pod was
   * deleted.
   *
   * @param wall - current time: milliseconds since the epoch
   * @param podExists - called if the token is bound to a Pod
   */
  userOf(
    token: string,
    wall: number,
    podExists: (namespace: string, name: string, uid: string) => boolean,
  ): UserInfo | undefined {
    const claims = this.#verify(token);
    if (claims?.sub === undefined) return undefined;
    if (claims.exp !== undefined && claims.exp * 1_000 <= wall) return undefined;
    const bound = claims['kubernetes.io'];
    if (!bound) {
      const groups = [...(claims.groups ?? []), 'system:authenticated'];
      return { username: claims.sub, groups };
    }
    const { namespace = '', pod, node, serviceaccount } = bound;
    if (pod && !podExists(namespace, pod.name, pod.uid)) return undefined;
    return {
      username: claims.sub,
      ...(serviceaccount ? { uid: serviceaccount.uid } : {}),
      groups: [
        'system:serviceaccounts',
        `system:serviceaccounts:${namespace}`,
        'system:authenticated',
      ],
      extra: {
        ...(pod && {
          'authentication.kubernetes.io/pod-name': [pod.name],
          'authentication.kubernetes.io/pod-uid': [pod.uid],
        }),
        ...(node && { 'authentication.kubernetes.io/node-name': [node.name] }),
      },
    };
  }

  #sign(claims: object): string {
    const header = encode({ alg: 'HS256', typ: 'JWT' });
    const payload = `${header}.${encode(claims)}`;
    return `${payload}.${this.#signature(payload).toString('base64url')}`;
  }

  #verify(token: string): Claims | undefined {
    const end = token.lastIndexOf('.');
    const given = Buffer.from(token.slice(end + 1), 'base64url');
    const expected = this.#signature(token.slice(0, end));
    if (given.length !== expected.length || !timingSafeEqual(given, expected)) return undefined;
    const payload = token.split('.')[1] ?? '';
    const claims: unknown = JSON.parse(Buffer.from(payload, 'base64url').toString('utf8'));
    return isJsonObject(claims) ? claims : undefined;
  }

  #signature(payload: string): Buffer {
    return createHmac('sha256', this.#key).update(payload).digest();
  }
}

function encode(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}
