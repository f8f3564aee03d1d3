import { Command } from 'commander';
import { expect, test } from 'vitest';
import { COMMANDS } from '../../../src/cli/commands.ts';
import { prepareArguments } from '../../../src/cli/prepare-arguments.ts';

const program = new Command();
for (const add of COMMANDS) add(program);
const prepare = (line: string) => prepareArguments(program, line.split(' '));

test.each([
  ['ls -n=billing -o=json', 'ls -n billing -o json'],
  ['-n=billing ls', 'ls -n billing'],
  ['--in-cluster -n billing ls', 'ls --in-cluster -n billing'],
  ['-n billing -n=shop describe db', 'describe -n billing -n shop db'],
  ['ls -Ao=json -l=app=web', 'ls -Ao json -l app=web'],
  ['describe db -o=yaml', 'describe db -o yaml'],
  ['exec db -n=billing -- tool -n=other', 'exec db -n billing -- tool -n=other'],
  ['exec --ttl 5m db -n=billing tool', 'exec --ttl 5m db -n billing tool'],
])('rewrites "%s" to "%s"', (line, expected) => {
  expect(prepare(line)).toEqual(expected.split(' '));
});

test.each([
  'elect db -- tool -n=other',
  'run -- tool -n=other',
  'dev -- tool -o=json',
  'pause report --reason -x=1',
  'pause report --reason==1',
  'elect db --priority -1 -- tool -1e-5',
  'ls -Ao json',
  '-n billing',
  '--help ls',
  'describe -- -n=name',
  'ls -n=',
  'ls -A=false',
  'ls -lapp=web',
  'unknown -n=billing',
])('does not rewrite "%s"', (line) => {
  expect(prepare(line).join(' ')).toBe(line);
});

test.each([
  ['exec db tool restart -n staging --context=prod', "'-n', '--context'"],
  ['elect db tool -nstaging --verbose', "'-n', '--verbose'"],
  ['exec -n shop db tool --user anna:secret', "'--user'"],
  ['exec db tool run -- -n 1', "'--'"],
  ['exec db tool -n=other', "'-n'"],
  ['exec db tool -h', "'-h'"],
])('rejects "%s", which would take %s from the command', (line, flags) => {
  expect(() => prepare(line)).toThrow(new RegExp(`^${flags} could be meant for leasehold or`));
});

test.each(['exec -- nice tool', 'elect --http :4040 -- nice'])(
  'rejects "%s", which has no name before `--`',
  (line) => {
    expect(() => prepare(line)).toThrow("there is no name before '--'");
  },
);

test.each([
  ['reserve db --owner ann --reason --namespace=billing', '--namespace', '--reason'],
  ['reserve db --owner ann --reason --try', '--try', '--reason'],
  ['release db --ask --reason --dry-run', '--dry-run', '--reason'],
  ['pause report --reason -nbilling', '-n', '--reason'],
  ['elect db --value --leader-label -- tool', '--leader-label', '--value'],
  ['elect db --identity --as=ann -- tool', '--as', '--identity'],
  ['exec db --metadata --context=prod -- tool', '--context', '--metadata'],
  ['elect db --identity -- tool', '--', '--identity'],
  ['exec db -n -- tool', '--', '-n'],
  ['--context --in-cluster ls', '--in-cluster', '--context'],
])('rejects "%s", which would take %s for a value', (line, swallowed, flag) => {
  expect(() => prepare(line)).toThrow(`'${flag}' has no value, because '${swallowed}' follows it`);
});

test.each(['', '-no deploys today', '--try again later'])(
  'does not take the reason "%s" for a flag',
  (reason) => {
    const words = ['reserve', 'db', '--reason', reason];
    expect(prepareArguments(program, words)).toEqual(words);
  },
);

test.each([
  'reserve db --reason=--try',
  'reserve db --reason --force',
  'elect db --priority -1',
  'exec db -- tool --metadata --try',
  'exec db tool argument -1',
  'exec db --try -- tool -n 1 -- more',
  'exec -- -x1 tool',
  'elect db --http :4040',
  'elect --value=-- db tool',
  'run -- tool',
  'describe -- db',
])('accepts "%s"', (line) => {
  expect(prepare(line)).toEqual(line.split(' '));
});
