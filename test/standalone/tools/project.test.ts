import { expect, it } from 'vitest';
import { readPage } from '../../../harness/docs/tables.ts';
import { Program } from '../../../harness/process/program.ts';

it(
  'a benchmark exits with installation instructions if a required tool, such as redis-server, is missing',
  { tags: 'long' },
  async () => {
    const bench = Program.spawn(process.execPath, ['bench/run.ts', 'server'], { PATH: '' });
    const { code, output, errors } = await bench.finished;
    expect({ code, output }).toEqual({ code: 1, output: '' });
    expect(errors).toContain('programs are missing: apt-get install redis-server');
  },
);

it('the Dockerfile copies a license file for every binary that it copies into the image', () => {
  const copied = (to: RegExp): string[] => readPage('Dockerfile').match(to) ?? [];
  const programs = copied(/(?<=^COPY .* \/usr\/(local\/)?bin\/)\w+$/gm);
  const licensed = copied(/(?<=^COPY .* \/usr\/share\/doc\/)\w+(?=\/copyright$)/gm);
  expect(programs).toContain('node');
  expect(licensed).toEqual(programs.map((name) => (name === 'env' ? 'coreutils' : name)));
});
