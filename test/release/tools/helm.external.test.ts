import { loadAll } from 'js-yaml';
import { expect, test } from 'vitest';
import { commandOn } from '../../../harness/docs/commands.ts';
import { readPage } from '../../../harness/docs/tables.ts';
import { chart, runHelm } from '../../../harness/helm/helm.ts';
import { runCommand } from '../../../harness/node/command.ts';
import { packageChart } from '../../../scripts/release/chart.ts';
import { needs } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';
import { OLDEST_HELM } from '../../support/tools.ts';

const MANUAL = 'docs/operations/install.md';
const directory = useDirectory();

function oldestHelm(args: readonly string[]): Promise<string> {
  return runCommand('env', `KUBECONFIG=${directory('none')}`, OLDEST_HELM.program, ...args);
}

needs(OLDEST_HELM).describe('the oldest supported Helm', () => {
  test('is the version that the manual names', async () => {
    const [version = ''] = /\d+\.\d+/.exec(await oldestHelm(['version', '--short'])) ?? [];
    expect(readPage(MANUAL)).toContain(`Helm ${version}`);
  });

  test.each([
    `${chart}/values.yaml`,
    ...['everything', 'free', 'lock-servers'].map((name) => `test/cluster/chart/${name}.yaml`),
  ])('renders the same objects as current Helm from %s', async (values) => {
    const args = [
      ...['template', 'leasehold', chart, '-n', 'leasehold', '-f', values],
      ...['--kube-version', '1.37.0'],
    ];
    const objects = (text: string): Set<unknown> => new Set(loadAll(text).filter(Boolean));
    expect(objects(await oldestHelm(args))).toEqual(objects(await runHelm(args)));
  });

  test("names --kube-version for Pod locks, and renders them with the manual's command", async () => {
    const archive = await packageChart(oldestHelm, directory(), undefined);
    await expect(oldestHelm(['template', archive])).rejects.toThrow('pass --kube-version');
    const command = commandOn(MANUAL, 'helm template').replace(/release\/\S+/, archive);
    const args = command.replace(/^helm | > .*/g, '').split(/[\s\\]+/);
    expect(await oldestHelm(args)).toContain('--pod-locks');
  });
});
