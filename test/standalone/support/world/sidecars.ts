import type { RequestContext } from '../../../../src/sidecar/http-server.ts';
import { toErrorResponse } from '../../../../src/sidecar/http-error.ts';
import { readRequest } from '../../../../src/sidecar/request.ts';
import { Sidecar } from '../../../../src/sidecar/sidecar.ts';
import type { TestCluster } from '../../../../src/testing/test-cluster.ts';
import type { TestProcess } from '../../../../src/testing/test-process.ts';
import type { Duration } from '../../../../src/util/duration.ts';

/** The status of a response, and the fields of its body. */
export interface SidecarResponse {
  readonly status: number;
  readonly code?: string;
  readonly fence?: string;
  readonly tick?: string;
  readonly tryNumber?: number;
  readonly heldFor?: number;
  readonly releaseRequested?: string | null;
}

/** Pads the id of an acquisition to the length that the sidecar requires, so that tests can call it `a` or `b`. */
export function withLongId(url: string): string {
  const id = /(?<=[?&]id=|\/(?:locks|elections|jobs)\/[^/?]+\/)[\w-]+/;
  return url.replace(id, (short) => short.padEnd(16, '_'));
}

/** A Pod with a sidecar, in virtual time. */
export class SidecarPod {
  readonly process: TestProcess;
  readonly sidecar: Sidecar;
  readonly log: string[] = [];
  readonly #cluster: TestCluster;

  constructor(cluster: TestCluster, name: string, ttl = '15s', crashDelay: Duration = '3s') {
    this.#cluster = cluster;
    this.process = cluster.process(name, { ttl, crashDelay, exitOnStuckWork: false });
    this.sidecar = new Sidecar(this.process.leasehold, (line) => this.log.push(line));
  }

  get now(): number {
    return this.process.leasehold.clock.now();
  }

  /** Sends a request such as `PUT /locks/x/a` to the sidecar, without advancing virtual time. */
  async send(
    request: string,
    gone = new AbortController().signal,
    context: Partial<RequestContext> = {},
  ): Promise<SidecarResponse> {
    const [method = '', url = ''] = request.split(' ');
    try {
      const call = readRequest(method, withLongId(url), '');
      const { status, json } = await this.sidecar.handle(call, {
        arrivedAt: this.now,
        gone,
        ...context,
      });
      return { ...(json as object), status };
    } catch (error) {
      const { status, code } = toErrorResponse(error);
      return { status, code };
    }
  }

  /** Sends a request to the sidecar, and advances virtual time until the response arrives. */
  request(request: string, processId?: string): Promise<SidecarResponse> {
    return this.#cluster.settled(this.send(request, undefined, { processId }));
  }

  /** Like {@link request}, for a `DELETE` with the header `Leasehold-Outcome`. */
  finish(path: string, outcome: string): Promise<SidecarResponse> {
    return this.#cluster.settled(this.send(`DELETE ${path}`, undefined, { outcome }));
  }
}
