import { globSync } from 'node:fs';
import { Command } from 'commander';
import { describe, expect, it } from 'vitest';
import { EXIT, EXIT_OF_ERROR } from '../../../src/cli-runtime/exit-codes.ts';
import { COMMANDS } from '../../../src/cli/commands.ts';
import { levelOf, TEXTS } from '../../../src/client/log.ts';
import { POD_LOCK_PROBLEM_KINDS, podProblem } from '../../../src/diagnosis/pod-locks/kinds.ts';
import { readPage, rows } from '../../../harness/docs/tables.ts';

const PAGES = ['README.md', ...globSync('docs/**/*.md')];

const unquoted = (text = ''): string => text.replaceAll('`', '');

describe('the docs', () => {
  it('list every error code', () => {
    const codes = rows('docs/reference/errors.md', 'code').map(([, code]) => unquoted(code));
    expect(codes.sort()).toEqual(Object.keys(EXIT_OF_ERROR).sort());
  });

  it('list every event with its log level', () => {
    const events = rows('docs/reference/telemetry.md', 'type').map(([, type, level]) => [
      unquoted(type),
      level,
    ]);
    const types = Object.keys(TEXTS) as (keyof typeof TEXTS)[];
    const logged = types.map((type) => [type, levelOf(type)]);
    expect(events.sort()).toEqual(logged.sort());
  });

  it('list every reason of a Kubernetes Event', () => {
    const source = readPage('src/operator/events/event-writer.ts');
    const reasons = source.matchAll(/(?:normal|warning)\('(\w+)'/g);
    // In these files, every PascalCase string literal with at least two words is an Event reason or a kind.
    const files = [
      'operator/events/pod-lock-notices',
      'operator/controllers/pod-locks/pod-events',
      'diagnosis/pod-locks/kinds',
      'diagnosis/operator-cache',
    ];
    const ofPodLocks = files.flatMap((file) => [
      ...readPage(`src/${file}.ts`).matchAll(/'(?!CronJob')((?:[A-Z][a-z]+){2,})'/g),
    ]);
    const documented = [
      ...rows('docs/reference/telemetry.md', 'reason').map(([, cell]) => cell),
      ...rows('docs/operations/troubleshooting.md', 'problem').map(([, , cell]) => cell),
    ].flatMap((cell) => cell?.match(/(?<=`)[A-Z]\w+(?=`)/g) ?? []);
    expect(new Set(documented)).toEqual(
      new Set([...reasons, ...ofPodLocks].map(([, reason]) => reason)),
    );
  });

  it('list every problem of a Pod lock with its Event and its name in the dashboard', () => {
    const documented = rows('docs/operations/troubleshooting.md', 'problem');
    const pod = { namespace: 'billing', name: 'backup', uid: '1' };
    for (const kind of POD_LOCK_PROBLEM_KINDS) {
      const { reason, label } = podProblem(kind, pod, { cause: '', remedy: [{ text: '' }] });
      const names = documented
        .filter(([, problem]) => unquoted(problem) === kind)
        .map(([, , event, shown]) => [/\w+/.exec(event ?? '')?.[0], shown]);
      expect(names).toContainEqual([reason, label]);
    }
  });

  it('list every label and annotation', () => {
    const keysIn = (file: string): string[] =>
      readPage(file).match(
        /\b(?:(?:holder|queue|release|applied|party)\.leasehold\.dev\/|(?:schedule\.|(?<!\.))leasehold\.dev\/[a-z][a-z-]*)/g,
      ) ?? [];
    const used = globSync(['src/**/*.ts', '{charts,deploy}/**/*.{yaml,tpl}']).flatMap(keysIn);
    expect(new Set(keysIn('docs/reference/formats.md'))).toEqual(new Set(used));
  });

  it('list every rule of the admission policies in deploy/guard', () => {
    const documented = rows('docs/operations/guard.md', 'rule').flatMap(([, names = '']) =>
      names.split(', ').map(unquoted),
    );
    const manifests = ['elections', 'locks'].map((name) => readPage(`deploy/guard/${name}.yaml`));
    const rules = manifests.join().matchAll(/leasehold-guard\/([a-z]+)/g);
    expect(new Set(documented)).toEqual(new Set([...rules].map(([, rule]) => rule)));
  });

  it('list only exit codes that exist', () => {
    const known = new Set<number>([0, ...Object.values(EXIT)]);
    const documented = rows('docs/reference/commands.md', 'code').map(([, code]) => code);
    expect(documented.filter((code) => code !== '128+n' && !known.has(Number(code)))).toEqual([]);
  });
});

describe('the CLI', () => {
  const program = new Command();
  for (const add of COMMANDS) add(program);
  const commands = new Map(program.commands.map((command) => [command.name(), command]));

  it('has exactly the commands that docs/reference/commands.md lists', () => {
    const named = rows('docs/reference/commands.md', 'command').flatMap(([, names = '']) =>
      [...names.matchAll(/`([a-z]+)`/g)].map(([, name]) => name),
    );
    expect(named.sort()).toEqual([...commands.keys()].sort());
  });

  it.each([...commands])(
    'has help for %s that fits into 80 columns and lists exit codes',
    (_, command) => {
      let manual = '';
      command.configureOutput({ writeOut: (text) => (manual += text) }).outputHelp();
      expect(manual).toMatch(/^Exit code: /m);
      expect(manual.split('\n').filter((line) => line.length > 80)).toEqual([]);
    },
  );

  it('has every option that the docs and help texts mention', () => {
    const manuals = globSync('src/{admin,cli,cli-runtime,dashboard,sidecar,supervisor}/**/*.ts');
    const unknown: string[] = [];
    let count = 0;
    for (const page of [...PAGES, ...manuals]) {
      for (const [use, name = '', words = ''] of readPage(page).matchAll(
        /\bleasehold ([a-z]+)((?: [^\s|`'"\n]+)*)/g,
      )) {
        const command = commands.get(name);
        if (!command) continue;
        const [own = ''] = words.split(/ --(?= |$)/);
        for (const [, flag = ''] of own.matchAll(/(?<=\s\[?)(--[a-z-]+|-[a-zA-Z])(?=[\s\]]|$)/g)) {
          count += 1;
          const options = command.options.flatMap(({ short, long }) => [short, long]);
          if (flag !== '--help' && !options.includes(flag)) unknown.push(`${page}: ${use}`);
        }
      }
    }
    expect(unknown).toEqual([]);
    expect(count).toBeGreaterThan(50);
  });
});
