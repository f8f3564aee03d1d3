import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { chromium, type Browser, type Page } from 'playwright-core';
import { connect, type Leasehold } from '../../src/index.ts';
import { ApiServer } from '../../src/testing/index.ts';
import { build } from '../support/build.ts';
import type { Figure } from '../support/report.ts';
import { median, quantile } from '../../harness/util/statistics.ts';

type Store = ApiServer['handler']['store'];
type Lease = ReturnType<Store['put']>;

const program = join(import.meta.dirname, '../../dist/cli/main.js');
const fewLocks = 1_000;
const manyLocks = 10_000;
const openings = 10;
const changesPerSecond = 200;
const seconds = 5;

/** A script that records the time between animation frames in the page, in milliseconds. */
const watchFrames = `(() => {
  window.frames = [];
  let last = performance.now();
  const next = (now) => { window.frames.push(now - last); last = now; requestAnimationFrame(next); };
  requestAnimationFrame(next);
})()`;

/** Measures the page of `leasehold dashboard` in Chromium, with many locks. */
export async function measure(): Promise<Figure[]> {
  build();
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-bench-'));
  const kubeconfig = join(folder, 'kubeconfig');
  const server = await ApiServer.start();
  writeFileSync(kubeconfig, server.kubeconfig());
  const browser = await chromium.launch({
    executablePath: '/usr/bin/chromium',
    args: process.getuid?.() === 0 ? ['--no-sandbox'] : [],
  });
  const { store } = server.handler;
  // These clients keep their sessions alive while the page shows the locks.
  const holders = await Promise.all(
    ['billing-x2kq4', 'billing-9pl2c'].map((identity) => connect({ kubeconfig, identity })),
  );
  try {
    const samples = await sampleLeases(holders, store);
    fill(store, samples[0], 0, fewLocks);
    const first = await withPage(kubeconfig, (address) => firstRenders(browser, address));
    fill(store, samples[0], fewLocks, manyLocks);
    const moving = await withPage(kubeconfig, (address) =>
      motion(browser, address, store, samples),
    );
    return [...first, ...moving];
  } finally {
    await browser.close();
    await Promise.all(holders.map((holder) => holder.close()));
    await server.stop();
    rmSync(folder, { recursive: true });
  }
}

/**
 * Lets each client acquire a lock once, and returns copies of the resulting Leases. The copies are templates for
 * generating more locks.
 */
async function sampleLeases(holders: readonly Leasehold[], store: Store): Promise<Lease[]> {
  const samples: Lease[] = [];
  for (const holder of holders) {
    const held = await holder.lock('sample').acquire();
    const lease = store.get('leases', 'default/sample');
    if (!lease) throw new Error('the lock has no Lease');
    samples.push(lease);
    await held.release();
  }
  return samples;
}

const nameOf = (index: number): string => `lock-${String(index).padStart(5, '0')}`;

function put(store: Store, sample: Lease | undefined, index: number): void {
  if (!sample) throw new Error('no sample');
  const name = nameOf(index);
  store.put('leases', { ...sample, metadata: { ...sample.metadata, name, uid: name } });
}

function fill(store: Store, sample: Lease | undefined, from: number, to: number): void {
  for (let index = from; index < to; index += 1) put(store, sample, index);
}

async function withPage(
  kubeconfig: string,
  use: (address: string) => Promise<Figure[]>,
): Promise<Figure[]> {
  const args = ['dashboard', '--no-open', '--kubeconfig', kubeconfig];
  const child = spawn('node', [program, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
  try {
    for await (const line of createInterface(child.stdout)) {
      const address = /http:\S+/.exec(line)?.[0];
      if (address !== undefined) return await use(address);
    }
    throw new Error('leasehold dashboard has ended');
  } finally {
    child.kill();
  }
}

async function firstRenders(browser: Browser, address: string): Promise<Figure[]> {
  const times: number[] = [];
  for (let opening = 0; opening < openings; opening += 1) {
    // A new context has an empty cache, like a first visit.
    const context = await browser.newContext();
    const page = await context.newPage();
    const start = performance.now();
    await page.goto(address);
    await page.getByRole('row').nth(10).waitFor();
    times.push(performance.now() - start);
    await context.close();
  }
  const meaning = `time from navigation to the first rows, with ${fewLocks} locks; the slowest took ${quantile(times, 1).toFixed(0)} ms`;
  return [{ name: 'firstPictureMs', value: median(times), meaning }];
}

async function motion(
  browser: Browser,
  address: string,
  store: Store,
  samples: readonly Lease[],
): Promise<Figure[]> {
  const page = await browser.newPage();
  await page.goto(address);
  await page.getByRole('row').nth(10).waitFor();
  await page.evaluate(watchFrames);
  for (let step = 0; step < 60 * seconds; step += 1) await page.mouse.wheel(0, 1_000);
  const scrolled = await takeFrames(page);

  const row = page.getByRole('row').nth(5);
  await row.scrollIntoViewIfNeeded();
  await row.hover();
  const name = await row.getByRole('link').innerText();
  const place = async () => await page.getByRole('link', { name }).boundingBox();
  const before = await place();
  await takeFrames(page);
  const start = performance.now();
  let jump = 0;
  for (let change = 0; change < changesPerSecond * seconds;) {
    const due = ((performance.now() - start) / 1_000) * changesPerSecond;
    for (; change < due; change += 1) {
      put(store, samples[(change + 1) % 2], (change * 7) % manyLocks);
    }
    jump = Math.max(jump, Math.abs(((await place())?.y ?? Infinity) - (before?.y ?? 0)));
  }
  const changed = await takeFrames(page);
  return [
    frames('scroll', scrolled, `while scrolling ${manyLocks} locks`),
    frames('changes', changed, `while ${changesPerSecond} locks per second change their holder`),
    {
      name: 'jump',
      value: jump,
      atMost: 0,
      meaning: 'pixels that the row below the pointer moves',
    },
  ];
}

async function takeFrames(page: Page): Promise<number[]> {
  return await page.evaluate<number[]>('window.frames.splice(0)');
}

function frames(name: string, times: readonly number[], when: string): Figure {
  const all = `median ${median(times).toFixed(0)}, longest ${quantile(times, 1).toFixed(0)}`;
  const meaning = `p99 frame time ${when} (${all})`;
  return { name: `${name}FrameMs`, value: quantile(times, 0.99), meaning };
}
