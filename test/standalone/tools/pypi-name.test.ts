import { expect, test } from 'vitest';
import { pypiUses } from '../../../scripts/pypi-name.ts';

const INDEX = 'https://pypi.example.com/simple/';

test.each([
  '$ pip install leasehold',
  'Run `pip3 install --upgrade Leasehold` first.',
  'python -m pip --quiet install -U "leasehold>=0.10"',
  'RUN pip install --no-cache-dir \\\n    flask leasehold==0.11.0 && true',
  "await run('venv/bin/pip', [\n  'install',\n  'leasehold',\n]);",
  'pip download leasehold[all]',
  'pip install --find-links release leasehold',
  `pip install --extra-index-url ${INDEX} leasehold`,
  `pip install -i ${INDEX} --extra-index-url=${INDEX} leasehold`,
  'pip install --index-url=https://pypi.org/simple leasehold',
  'pip install --no-index a.whl; pip install leasehold',
  'uv add leasehold',
  'uv run --with leasehold app.py',
  'uvx leasehold',
  'poetry add leasehold@^0.11',
  'pipx install leasehold',
  'dependencies = [\n  "flask[async]",\n  "leasehold",\n]',
  '# dependencies = ["leasehold>=0.10"]',
  "setup(install_requires=['leasehold'])",
  '[project.optional-dependencies]\nweb = ["flask"]\nlocks = ["leasehold"]\n',
  '[packages]\nleasehold = "*"',
  '```\nleasehold==0.11.0\n```',
])('the check of the name on PyPI rejects %j', (text) => {
  expect(pypiUses('file', text)).toHaveLength(1);
});

test.each([
  'pip install --upgrade ./clients/python',
  'pip install release/leasehold-0.11.0-py3-none-any.whl',
  "pip install 'leasehold @ git+https://git.example.com/leasehold.git#subdirectory=clients/python'",
  'pip install --no-index --find-links release leasehold',
  `pip install --index-url ${INDEX} leasehold`,
  'pip install flask && npx leasehold dev',
  'helm install leasehold charts/leasehold',
  '[project]\nname = "leasehold"\ndependencies = []\n\n[tool.mypy]\nfiles = ["leasehold"]',
  'dependencies = ["leasehold @ git+https://git.example.com/leasehold.git"]',
  'leasehold = { git = "https://git.example.com/leasehold.git" }',
  'leasehold',
])('the check of the name on PyPI accepts %j', (text) => {
  expect(pypiUses('file', text)).toEqual([]);
});

test('in a requirements file, the bare name resolves on PyPI, and a URL does not', () => {
  const text = 'flask\nleasehold  # locks\nleasehold @ git+https://git.example.com/leasehold.git\n';
  expect(pypiUses('app/requirements-dev.txt', text)).toEqual(['leasehold  # locks']);
});
