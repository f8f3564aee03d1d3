import type { Conversation } from './conversation.ts';

/** A script of requests that both servers must answer alike. */
export interface Case {
  readonly name: string;
  /** The status of each recorded step, such as `201 404`: no case passes by failing early on both. */
  readonly answers: string;
  readonly run: (api: Conversation) => Promise<unknown>;
}

export function conform(name: string, answers: string, run: Case['run']): Case {
  return { name, answers, run };
}

/**
 * Cases that differ in what they send.
 *
 * @param inputs - by the answers, such as `201 404`, and by the name of the case
 */
export function conformEach<Input>(
  inputs: Readonly<Record<string, Readonly<Record<string, Input>>>>,
  run: (api: Conversation, input: Input) => Promise<unknown>,
): Case[] {
  return Object.entries(inputs).flatMap(([answers, named]) =>
    Object.entries(named).map(([name, input]) => conform(name, answers, (api) => run(api, input))),
  );
}

/** Puts the topic before the names of these cases. */
export function about(topic: string, cases: readonly Case[]): Case[] {
  return cases.map((one) => ({ ...one, name: `${topic}: ${one.name}` }));
}
