import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** A request in the API server's audit log. */
export interface AuditedRequest {
  readonly verb: string;
  readonly requestURI: string;
  readonly user: { readonly username: string };
  readonly objectRef?: { resource?: string; namespace?: string; name?: string };
  readonly requestReceivedTimestamp: string;
}

/** All service accounts are audited, so the baseline's requests pay the same cost as the operator's. */
const policy = {
  apiVersion: 'audit.k8s.io/v1',
  kind: 'Policy',
  omitStages: ['RequestReceived', 'ResponseStarted'],
  rules: [{ level: 'Metadata', userGroups: ['system:serviceaccounts'] }],
};

/**
 * The API server's log of requests. Unlike request metrics, it names the client and the object. So it can tell two
 * operators apart, and the writes of a lock from the renewals of the operator's own election.
 */
export class AuditLog {
  readonly apiServerArguments: readonly string[];
  readonly #path: string;

  private constructor(path: string, policyPath: string) {
    this.#path = path;
    this.apiServerArguments = [`--audit-log-path=${path}`, `--audit-policy-file=${policyPath}`];
  }

  static async create(directory: string): Promise<AuditLog> {
    const policyPath = join(directory, 'audit-policy.json');
    await writeFile(policyPath, JSON.stringify(policy));
    return new AuditLog(join(directory, 'audit.log'), policyPath);
  }

  /**
   * Returns the completed requests of a user, including the rejected ones.
   *
   * @param since - in milliseconds since the epoch
   */
  async requestsOf(user: string, since: number): Promise<AuditedRequest[]> {
    // The last line may be incomplete.
    const lines = (await readFile(this.#path, 'utf8')).split('\n').slice(0, -1);
    return lines
      .map((line) => JSON.parse(line) as AuditedRequest)
      .filter(
        (one) => one.user.username === user && Date.parse(one.requestReceivedTimestamp) >= since,
      );
  }
}
