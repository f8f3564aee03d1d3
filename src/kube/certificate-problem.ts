import { textOf } from '../util/errors.ts';

export interface CertificateProblem {
  /** Such as `the certificate of the API server is not trusted`. */
  readonly cause: string;
  readonly remedy: string;
}

const SERVER = 'the certificate of the API server';

/** Each pattern matches the code of a TLS error, a space, and its message. The first match applies. */
const PROBLEMS: readonly (readonly [RegExp, CertificateProblem])[] = [
  [
    /^ERR_SSL_\S*ALERT_(\w*CERTIFICATE|UNKNOWN_CA)/,
    {
      cause: 'the API server does not accept the client certificate',
      remedy: 'check client-certificate in the kubeconfig, or log in again',
    },
  ],
  [
    /^ERR_TLS_CERT_ALTNAME_INVALID /,
    {
      cause: `${SERVER} is for another name`,
      remedy: 'check server and tls-server-name in the kubeconfig',
    },
  ],
  [
    /^CERT_(HAS_EXPIRED|NOT_YET_VALID) /,
    {
      cause: `${SERVER}, or of its authority, is not valid at this time`,
      remedy: "check this machine's clock, or renew that certificate",
    },
  ],
  [
    // Node has no code for these errors of OpenSSL.
    /^UNSPECIFIED .*too weak/,
    {
      cause: `${SERVER}, or of its authority, is too weak`,
      remedy:
        'replace that certificate by one with SHA-256, and a key of at least 2048 bits for RSA',
    },
  ],
  [
    /^(\w*CERT\w*|UNABLE_TO_\w+|INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_EXCEEDED|UNSPECIFIED) /,
    {
      cause: `${SERVER} is not trusted`,
      remedy:
        "fetch the kubeconfig again, or check its certificate-authority, or the service account's ca.crt in a Pod",
    },
  ],
];

/** Explains the error of a connection if a certificate has caused it. */
export function certificateProblem(error: unknown): CertificateProblem | undefined {
  const { code } = (error ?? {}) as { code?: unknown };
  if (typeof code !== 'string') return undefined;
  return PROBLEMS.find(([pattern]) => pattern.test(`${code} ${textOf(error)}`))?.[1];
}
