import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { eventually, type Program } from '../../../harness/process/program.ts';
import { needs } from '../../support/conditions.ts';
import { useFixture } from '../../support/fixture.ts';
import { OPENTOFU } from '../../support/tools.ts';
import { JENKINS, SYSTEMD, type CiSystem } from './ci-systems.ts';
import { Job } from './job.ts';
import { createRunner, guideCommand, stepOn, type Runner } from './runner.ts';

const fixture = useFixture();
const APPLY = guideCommand('leasehold exec infra');
const PROVIDER_DIED = /Plugin did not respond|Plugin error/;
/** A signal from outside has ended the provider, its program or OpenTofu. Which of them is reported varies. */
const ABORTED = /Plugin did not respond|Plugin error|signal: terminated|Two interrupts received/;

/** Between the two resources, a call of a provider lasts until the file `finish` exists. */
const configuration = (namespace: string): string => `
terraform {
  required_providers {
    external = { source = "registry.terraform.io/hashicorp/external" }
  }
  backend "kubernetes" {
    config_path   = "kubeconfig"
    namespace     = "${namespace}"
    secret_suffix = "infra"
  }
}
resource "terraform_data" "first" {}
data "external" "slow" {
  program    = ["sh", "-c", "touch started; until [ -e finish ]; do sleep 0.1; done; echo {}"]
  depends_on = [terraform_data.first]
}
resource "terraform_data" "second" {
  depends_on = [data.external.slow]
}
`;

async function initialize(): Promise<Runner> {
  const runner = await createRunner(fixture(), { tofu: OPENTOFU.program });
  await runner.write('main.tf', configuration(fixture().namespace));
  await runner.run(`tofu init -plugin-dir '${join(OPENTOFU.program, '../../plugins')}'`);
  return runner;
}

async function untilProviderCall(): Promise<void> {
  await eventually('the call of the provider', () =>
    existsSync(join(fixture().directory, 'started')),
  );
}

/** Resolves when the provider's call is in progress. */
async function startApply(command: string): Promise<{ runner: Runner; apply: Program }> {
  const runner = await initialize();
  const apply = runner.start(command);
  await untilProviderCall();
  return { runner, apply };
}

needs(OPENTOFU).describe('with OpenTofu', () => {
  test('a stalled API server does not interrupt an apply', async () => {
    const { runner, apply } = await startApply(APPLY);
    await runner.stallApiServer();
    await runner.write('finish', '');
    expect(await apply.finished).toMatchObject({ code: 0 });
    expect(await runner.run('tofu state list')).toContain(
      'terraform_data.first\nterraform_data.second\n',
    );
  });

  test('a cancelled apply stops its provider in order, and the next apply continues from its state', async () => {
    const { runner, apply } = await startApply(APPLY);
    const { output, errors } = await apply.end();
    expect(output).toContain('Gracefully shutting down');
    expect(errors).not.toMatch(PROVIDER_DIED);
    await runner.write('finish', '');
    expect(await runner.run(APPLY)).toContain('1 added, 0 changed, 0 destroyed');
  });

  test('with --forward-to group, a cancellation kills the provider', async () => {
    const { apply } = await startApply(APPLY.replace(' -- ', ' --forward-to group -- '));
    expect((await apply.end()).errors).toMatch(PROVIDER_DIED);
  });

  /** Resolves with everything that the cancelled step has printed. */
  async function cancelOn(name: string, system: CiSystem): Promise<string> {
    const step = await system.start(new Job(await initialize()), stepOn(name, APPLY));
    await untilProviderCall();
    await step.cancel();
    const { output, errors } = await step.program.finished;
    return output + errors;
  }

  test('systemd with KillMode=mixed lets an apply stop its provider in order', async () => {
    const printed = await cancelOn('systemd', SYSTEMD);
    expect(printed).toContain('Gracefully shutting down');
    expect(printed).not.toMatch(ABORTED);
  });

  test('Jenkins aborts an apply', async () => {
    expect(await cancelOn('Jenkins', JENKINS)).toMatch(ABORTED);
  });
});
