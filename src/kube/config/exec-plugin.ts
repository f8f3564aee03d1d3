import type { ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { text as textOf } from 'node:stream/consumers';
import { isatty } from 'node:tty';
import { stripVTControlCharacters } from 'node:util';
// On Windows, kubectl also starts plugins that are batch files. Node's own `spawn` cannot.
import { spawn } from 'cross-spawn';
import type { Clock } from '../../util/clock.ts';
import type { ObtainedCredentials, CredentialSource } from './credentials.ts';
import { pem, flag, isFields, configError, text, texts, type Fields } from './kubeconfig-fields.ts';
import type { KubeconfigContext } from './kubeconfig-context.ts';
import { lookUpOnWindows } from './windows-path.ts';

const API = 'client.authentication.k8s.io';
/** The supported versions of `ExecCredential`. leasehold uses only fields that exist in all of them. */
const API_VERSIONS = ['v1', 'v1beta1', 'v1alpha1'].map((version) => `${API}/${version}`);
const KIND = 'ExecCredential';
const STDIN = 0;

/**
 * Obtains credentials from an exec plugin, as kubectl does. The plugin receives the request in `KUBERNETES_EXEC_INFO`,
 * and inherits stderr. It also inherits stdin if it may prompt the user.
 *
 * @throws LeaseholdError `CONFIGURATION` if the kubeconfig names no program that can run
 */
export function execPlugin(
  config: KubeconfigContext,
  exec: Fields,
  clock: Clock,
): CredentialSource {
  const { source } = config;
  const command = text(exec, 'command');
  if (command === undefined) throw configError(source, 'the exec credential plugin has no command');
  const fault = (what: string): Error => configError(source, `exec plugin ${command}: ${what}`);
  const apiVersion = text(exec, 'apiVersion') ?? `${API}/v1`;
  if (!API_VERSIONS.includes(apiVersion)) throw fault(`unknown apiVersion ${apiVersion}`);
  const interactive = isInteractive(text(exec, 'interactiveMode') ?? 'IfAvailable', fault);
  const cluster = flag(exec, 'provideClusterInfo') ? clusterInfo(config) : undefined;
  const spec = { interactive, cluster };
  const env = {
    ...process.env,
    ...variables(exec.env),
    KUBERNETES_EXEC_INFO: JSON.stringify({ kind: KIND, apiVersion, spec }),
  };
  const notFound = (where = ''): Error => {
    const hint = stripVTControlCharacters(text(exec, 'installHint') ?? '');
    return fault(`there is no such program${where}${hint && `\n\n${hint}`}`);
  };
  // Do not attach Node's error as the cause: it contains the arguments, which may include a secret.
  const notStarted = (error: NodeJS.ErrnoException): Error =>
    error.code === 'ENOENT' ? notFound() : fault(error.message);
  const start = (file: string): ChildProcessByStdio<null, Readable, null> => {
    try {
      return spawn(file, texts(exec.args), {
        env,
        stdio: [interactive ? 'inherit' : 'ignore', 'pipe', 'inherit'],
      });
    } catch (error) {
      // On Windows, cross-spawn throws for a path or argument that it cannot escape for cmd.exe.
      throw notStarted(error as Error);
    }
  };
  let hasRun = false;
  return {
    interactive,
    async obtain() {
      const file = process.platform === 'win32' ? lookUpOnWindows(command, env) : command;
      if (file === undefined) throw notFound(' in the PATH; the working directory is not searched');
      const plugin = start(file);
      // Call `unref()` on every plugin process except the first. Otherwise a hanging plugin would keep Node from
      // exiting after the client was closed.
      if (hasRun) {
        plugin.unref();
        if (plugin.stdout instanceof Socket) plugin.stdout.unref();
      }
      hasRun = true;
      const [output, [code, signal]] = await Promise.all([
        textOf(plugin.stdout),
        once(plugin, 'close').catch((error: unknown) => {
          throw notStarted(error as Error);
        }) as Promise<[number | null, string | null]>,
      ]);
      if (code !== 0) {
        const exit = signal ?? `exit code ${String(code)}`;
        throw fault(`failed with ${exit}; log in again if your login has expired`);
      }
      const credentials = parseCredentials(output);
      if (typeof credentials === 'string') throw fault(credentials);
      // If new credentials appear to have expired already, the local clock is ahead. Ignore the expiry in that case,
      // and refresh the credentials when the API server returns 401.
      const isAhead = credentials.expiresAt !== undefined && credentials.expiresAt <= clock.wall();
      return isAhead ? { ...credentials, expiresAt: undefined } : credentials;
    },
  };
}

function isInteractive(mode: string, fault: (what: string) => Error): boolean {
  if (mode === 'Never') return false;
  if (mode === 'IfAvailable') return isatty(STDIN);
  if (mode !== 'Always') {
    throw fault(`interactiveMode must be Never, IfAvailable or Always, not ${mode}`);
  }
  if (isatty(STDIN)) return true;
  throw fault('interactiveMode is Always, but standard input is not a terminal');
}

/** Builds `spec.cluster` of the `ExecCredential`, for plugins that connect to the API server themselves. */
function clusterInfo({ source, cluster }: KubeconfigContext): object {
  const { extensions } = cluster;
  const named = (Array.isArray(extensions) ? extensions : []).find(
    (item: unknown) => isFields(item) && text(item, 'name') === `${API}/exec`,
  ) as Fields | undefined;
  const ca = pem(source, 'certificate-authority', cluster.caData, cluster.caFile);
  return {
    server: cluster.server,
    'tls-server-name': cluster.tlsServerName,
    'insecure-skip-tls-verify': cluster.skipTLSVerify || undefined,
    'certificate-authority-data': ca?.toString('base64'),
    'proxy-url': cluster.proxyUrl,
    'disable-compression': cluster.disableCompression || undefined,
    config: named?.extension ?? null,
  };
}

function variables(env: unknown): NodeJS.ProcessEnv {
  const items = Array.isArray(env) ? env.filter(isFields) : [];
  return Object.fromEntries(
    items.map((item) => [text(item, 'name') ?? '', text(item, 'value') ?? '']),
  );
}

/**
 * Parses the output of a plugin. Returns an error message if the output is invalid. The message never quotes the
 * output, which may contain secrets.
 */
function parseCredentials(output: string): ObtainedCredentials | string {
  let printed: unknown;
  try {
    printed = JSON.parse(output);
  } catch {
    return 'printed something that is not JSON';
  }
  const { kind = KIND, apiVersion = API_VERSIONS[0], status } = isFields(printed) ? printed : {};
  if (kind !== KIND || !API_VERSIONS.some((known) => known === apiVersion)) {
    return `printed no ${KIND} of ${API}/v1 or v1beta1`;
  }
  if (!isFields(status)) return `printed no ${KIND} with a status`;
  const token = text(status, 'token');
  const cert = text(status, 'clientCertificateData');
  const key = text(status, 'clientKeyData');
  if ((cert === undefined) !== (key === undefined))
    return 'returned a client certificate without a key, or a key without a certificate';
  if (token === undefined && cert === undefined)
    return 'returned neither a token nor a certificate';
  const expires = text(status, 'expirationTimestamp');
  const expiresAt = expires === undefined ? undefined : Date.parse(expires);
  if (Number.isNaN(expiresAt)) return 'returned an invalid expirationTimestamp';
  return {
    authorization: token === undefined ? undefined : `Bearer ${token}`,
    certificate: cert === undefined || key === undefined ? {} : { cert, key },
    expiresAt,
  };
}
