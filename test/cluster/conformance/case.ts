import type { RecordingClient } from './recording-client.ts';

/**
 * A conformance test case: a sequence of requests. The embedded API server and kube-apiserver must respond identically
 * to these requests.
 */
export interface Case {
  readonly name: string;
  /**
   * The expected HTTP status of each request, such as `201 404`. Comparing the two servers is not enough, because a
   * broken case could fail identically on both.
   */
  readonly statuses: string;
  readonly run: (api: RecordingClient) => Promise<unknown>;
}

export function conform(name: string, statuses: string, run: Case['run']): Case {
  return { name, statuses, run };
}

/**
 * Creates one case for each input, all with the same sequence of requests.
 *
 * @param inputs - indexed by the expected statuses, such as `201 404`, and then by the name of the case
 */
export function conformEach<Input>(
  inputs: Readonly<Record<string, Readonly<Record<string, Input>>>>,
  run: (api: RecordingClient, input: Input) => Promise<unknown>,
): Case[] {
  return Object.entries(inputs).flatMap(([statuses, named]) =>
    Object.entries(named).map(([name, input]) => conform(name, statuses, (api) => run(api, input))),
  );
}

/** Prefixes the names of these cases with the topic. */
export function about(topic: string, cases: readonly Case[]): Case[] {
  return cases.map((one) => ({ ...one, name: `${topic}: ${one.name}` }));
}
