import * as fc from 'fast-check';
import { callbackApis } from '../../contract/callback-apis.ts';
import { plans, type Plan } from '../../contract/caller-plans.ts';
import { Scenario, type Connect } from '../../contract/caller-scenario.ts';
import { SERVICE } from '../../contract/protected-work.ts';
import type { Build } from '../build.ts';
import { inTestCluster, type Program } from '../stage.ts';
import { startNest } from './nest.ts';

/** The generated callers of the contract tests, for each API that takes a callback. */
export async function* generatedCallers(build: Build, count: number): AsyncIterable<Program> {
  const locked: Connect = async (client) => {
    const service = await startNest(build, client, { run: [build.nest.Locked('x')] });
    return { run: (callback) => service.run(() => callback(build.nest.currentHold())) };
  };
  const apis = callbackApis(build.redlock.Redlock);
  apis.push(['@Locked', locked, {}]);
  for (const [api, connect, traits] of apis) {
    const plan = plans(traits.isReentrant ?? false);
    const samples = await fc.sample(fc.tuple(plan, plan, fc.boolean()), {
      seed: 1,
      numRuns: count,
    });
    for (const [index, sample] of samples.entries()) {
      yield inTestCluster(
        `${api}: generated callers ${index}${featuresOf(sample)}`,
        async ({ cluster, trace }) => {
          if (traits.hasServer) cluster.server(SERVICE);
          const traced: Connect = async (client) =>
            trace.wrap(client.identity, await connect(client));
          const violations = await new Scenario(cluster, traced, traits)
            .run(...sample)
            .catch(() => ['a hang']);
          for (const violation of violations) trace.violation(violation);
        },
      );
    }
  }
}

/** Names what a sample uses, so that the report shows what the programs with a difference share. */
function featuresOf([first, second, sharesProcess]: readonly [Plan, Plan, boolean]): string {
  return [
    (first.atMost ?? second.atMost) === undefined ? '' : ', with atMost',
    JSON.stringify([first, second]).includes('"close"') ? ', with close' : '',
    sharesProcess ? ', in one process' : '',
  ].join('');
}
