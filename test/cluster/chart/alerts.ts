import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { chart, render } from '../../../harness/helm/helm.ts';
import { ROOT } from '../../../harness/util/root.ts';
import { evaluate, findPrometheus, type Firing, type Scrape } from './prometheus.ts';

/** Long enough to build Helm and the Prometheus engine on a machine without a cache. */
const BUILD_TIMEOUT_MS = 900_000;
const MINUTE_MS = 60_000;

/** A simulated cluster that runs in virtual time. Prometheus scrapes its metrics. */
interface MonitoredWorld {
  /** Milliseconds since 1970. */
  readonly now: number;
  readonly scrapes: readonly Scrape[];
  advance(minutes: number): Promise<void>;
}

interface Case<Scene> {
  /** Causes the condition that must fire the alert. */
  readonly fault: (scene: Scene) => Promise<void> | void;
  /** The alert must fire within this many minutes after the fault began. */
  readonly within: number;
  /** Causes a similar but harmless condition, which must not fire the alert. */
  readonly harmless: (scene: Scene) => Promise<void> | void;
  /** The expected labels of the alert when `honorLabels` is on. An AlertmanagerConfig routes by `namespace`. */
  readonly labels: Readonly<Record<string, string> & Record<'namespace' | 'severity', string>>;
  readonly summary: string;
}

interface Panel {
  readonly id: number;
  readonly type: string;
  readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[];
}

let rules: { readonly groups: readonly { readonly rules: readonly { alert: string }[] }[] };

/** Returns the intervals in which this alert fired. */
export async function firings(
  { scrapes }: Pick<MonitoredWorld, 'scrapes'>,
  name: string,
  honorLabels = true,
): Promise<readonly Firing[]> {
  const groups = rules.groups.map((group) => ({
    ...group,
    rules: group.rules.filter(({ alert }) => alert === name),
  }));
  return (await evaluate({ rules: { groups }, queries: [], scrapes, honorLabels })).alerts;
}

/** All alerts that fired. */
export async function allFirings(scrapes: readonly Scrape[]): Promise<readonly Firing[]> {
  return (await evaluate({ rules, queries: [], scrapes, honorLabels: true })).alerts;
}

/**
 * Tests each alert that the chart renders with these values, using the real Prometheus engine.
 *
 * @param home - the namespace of the scraped Pods
 */
export function testAlerts<Scene extends { readonly world: MonitoredWorld }>(
  values: string,
  home: string,
  start: () => Promise<Scene>,
  cases: Readonly<Record<string, Case<Scene>>>,
): void {
  beforeAll(async () => {
    await findPrometheus();
    const manifests = await render('--set', `metrics.prometheusRule.enabled=true,${values}`);
    rules = manifests.find(({ kind }) => kind === 'PrometheusRule')?.spec as typeof rules;
  }, BUILD_TIMEOUT_MS);

  test('every alert has a test case and a section in docs/alerts.md', async () => {
    const names = rules.groups.flatMap((group) => group.rules.map(({ alert }) => alert));
    expect(Object.keys(cases)).toEqual(names);
    const runbook = await readFile(join(ROOT, 'docs/alerts.md'), 'utf8');
    for (const name of names) expect(runbook).toContain(`\n### ${name}\n`);
  });

  describe.each(Object.entries(cases))('%s', (name, { fault, within, harmless, ...expected }) => {
    test('fires when its condition occurs, even shortly after the monitored process has started', async () => {
      const scene = await start();
      const { world } = scene;
      const began = world.now;
      await fault(scene);
      await world.advance(within - (world.now - began) / MINUTE_MS);
      for (const honorLabels of [true, false]) {
        const found = await firings(world, name, honorLabels);
        const namespace = honorLabels ? {} : { namespace: home };
        expect(found).toContainEqual({
          name,
          labels: { ...expected.labels, ...namespace },
          annotations: {
            summary: expect.stringContaining(expected.summary) as string,
            description: expect.stringMatching(/^[^<>{}]+$/) as string,
            runbook_url: `docs/alerts.md#${name.toLowerCase()}`,
          },
          from: expect.any(Number) as number,
          until: world.scrapes.at(-1)?.at,
        });
        expect(Math.min(...found.map(({ from }) => from))).toBeGreaterThan(began);
      }
    });

    test('does not fire on a similar but harmless condition', async () => {
      const scene = await start();
      await harmless(scene);
      await scene.world.advance(within + 5);
      expect(await firings(scene.world, name)).toEqual([]);
    });
  });
}

/** Replaces the variables as Grafana would, if each is set to "All" and the scrape interval is 15 s. */
function withAllSelected(expr: string, dashboard: string): string {
  const { templating } = JSON.parse(dashboard) as {
    templating: { list: { name: string; allValue?: string }[] };
  };
  return templating.list.reduce(
    (query, { name, allValue = '.*' }) => query.replaceAll(`$${name}`, allValue),
    expr.replaceAll('$__rate_interval', '1m'),
  );
}

/** Returns the queries of a Grafana dashboard that find a series in these scrapes. */
export async function queriesWithData(file: string, scrapes: readonly Scrape[]): Promise<string[]> {
  const text = await readFile(join(ROOT, chart, 'files', file), 'utf8');
  const { panels } = JSON.parse(text) as { panels: Panel[] };
  const queries = panels
    .flatMap(({ targets = [] }) => targets)
    .map(({ expr }) => withAllSelected(expr, text));
  const found = await evaluate({ rules: { groups: [] }, queries, scrapes, honorLabels: true });
  return queries.filter((_, index) => found.queries[index]?.length);
}

/**
 * Checks that each query of a Grafana dashboard returns a series. The series must have the labels that the query's
 * legend uses. The queries of dashboard variables are checked too.
 */
export async function expectSeries(
  file: string,
  { scrapes }: MonitoredWorld,
  isSelected: (panel: Pick<Panel, 'type'>) => boolean = () => true,
): Promise<void> {
  const text = await readFile(join(ROOT, chart, 'files', file), 'utf8');
  const { panels } = JSON.parse(text) as { panels: Panel[] };
  expect(new Set(panels.map(({ id }) => id)).size).toBe(panels.length);
  const variables = [...text.matchAll(/label_values\((.+), (\w+)\)/g)].map(
    ([, metric = '', label = '']) => ({
      type: 'variable',
      targets: [
        {
          expr: `group by (${label}) (${metric.replaceAll('\\"', '"')})`,
          legendFormat: `{{${label}}}`,
        },
      ],
    }),
  );
  const targets = [...panels, ...variables].filter(isSelected).flatMap((one) => one.targets ?? []);
  const queries = targets.map(({ expr }) => withAllSelected(expr, text));
  expect(queries).not.toEqual([]);
  for (const honorLabels of [true, false]) {
    const found = await evaluate({ rules: { groups: [] }, queries, scrapes, honorLabels });
    for (const [index, { expr, legendFormat }] of targets.entries()) {
      const [series] = found.queries[index] ?? [];
      const labels = [...legendFormat.matchAll(/\{\{(\w+)\}\}/g)].map(([, label]) => label);
      expect(Object.keys(series ?? { missing: '' }).sort(), expr).toEqual(labels.sort());
    }
  }
}
