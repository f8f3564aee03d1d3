import { defineConfig, type Config } from 'eslint/config';
import tseslint from 'typescript-eslint';

/**
 * The folders of `src`, as in `src/README.md`. A folder may import only from folders that come earlier in this list.
 */
const LAYERS = [
  'util',
  'callbacks',
  'protocol',
  'diagnosis',
  'kube',
  'session',
  'primitives',
  'lock-server',
  'inspect',
  'client',
  'index',
  'testing',
  'adapters',
  'cli-runtime',
  'admin',
  'operator',
  'supervisor',
  'sidecar',
  'dashboard',
  'cli',
];

/** These layers do not import from each other. */
const PROGRAMS = ['operator', 'supervisor', 'sidecar', 'dashboard'];

/** `admin` has the commands for people. Other programs share code with it through a lower layer. */
const USERS_OF_ADMIN = ['admin', 'dashboard', 'cli'];

const PRIMITIVES = ['hold', 'lock', 'election', 'group', 'shards', 'schedule', 'state'];
const DASHBOARD = ['shared', 'server', 'web'];
const TOOLS = ['harness', 'test', 'bench', 'demo', 'examples', 'scripts', 'docs'];

/** Forbids the files in `folder` to import from `forbidden`. */
function restrictImports(folder: string, forbidden: readonly string[]): Config {
  const pattern = {
    regex: `^(\\.\\./)+(${forbidden.join('|')})(/|\\.ts$)`,
    message: `${folder} must not import from this folder: see src/README.md.`,
  };
  return {
    files: [`${folder}/**/*.{ts,tsx}`],
    rules: { 'no-restricted-imports': ['error', { patterns: [pattern] }] },
  };
}

function after(order: readonly string[], name: string): string[] {
  return order.slice(order.indexOf(name) + 1);
}

function forbiddenIn(layer: string): string[] {
  return [
    ...after(LAYERS, layer),
    ...(PROGRAMS.includes(layer) ? PROGRAMS : []),
    ...(USERS_OF_ADMIN.includes(layer) ? [] : ['admin']),
    ...TOOLS,
  ];
}

function sublayers(layer: string, order: readonly string[]): Config[] {
  return order.map((name) =>
    restrictImports(`src/${layer}/${name}`, [...after(order, name), ...forbiddenIn(layer)]),
  );
}

const layers = [
  ...LAYERS.map((layer) => restrictImports(`src/${layer}`, forbiddenIn(layer))),
  ...sublayers('primitives', PRIMITIVES),
  ...sublayers('dashboard', DASHBOARD),
  restrictImports('harness', ['test', 'bench', 'demo', 'examples', 'scripts']),
  restrictImports('test', ['bench']),
  restrictImports('bench', ['test', 'demo']),
  ...['demo', 'examples', 'scripts'].map((tool) => restrictImports(tool, ['test', 'bench'])),
];

export default defineConfig(
  { ignores: ['coverage/', 'dist*/', 'node_modules/'] },
  tseslint.configs.strictTypeChecked,
  {
    languageOptions: {
      parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname },
    },
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/no-extraneous-class': ['error', { allowWithDecorator: true }],
      '@typescript-eslint/consistent-type-imports': 'error',
      'no-duplicate-imports': 'error',
      '@typescript-eslint/no-unused-vars': [
        'error',
        { varsIgnorePattern: '^_', argsIgnorePattern: '^_' },
      ],
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
    },
  },
  ...layers,
  {
    files: ['test/**/*.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        {
          selector:
            ':matches(MemberExpression > Identifier.property, Property > Identifier.key)[name=/^(skip|skipIf|runIf|todo)$/]',
          message: 'Use onlyIf() or needs() of test/support/conditions.ts.',
        },
        {
          selector:
            ":matches(MemberExpression[object.name='fc'] > .property, ImportDeclaration[source.value='fast-check'] > ImportSpecifier > .imported)[name=/^(assert|check)$/]",
          message: 'Use forAll() of test/standalone/fuzz/budget.ts, which fixes the seed.',
        },
      ],
    },
  },
  {
    files: ['src/**/*.ts'],
    // The excluded folders contain standalone programs. All other folders contain library code, which must also work in
    // users' tests under jsdom.
    ignores: [
      'src/{admin,cli,cli-runtime,dashboard,operator,sidecar,supervisor}/**',
      'src/util/errors.ts',
    ],
    rules: {
      'no-restricted-globals': [
        'error',
        ...['TextDecoder', 'TextEncoder', 'setImmediate', 'clearImmediate', 'structuredClone'].map(
          (name) => ({ name, message: 'jsdom lacks it: import it from a module of Node.' }),
        ),
      ],
      'no-restricted-syntax': [
        'error',
        {
          selector: "BinaryExpression[operator='instanceof'][right.name='Error']",
          message: 'Under Jest, errors of Node have another Error: use isError().',
        },
      ],
    },
  },
  // The annotations in these programs test the published types.
  {
    files: ['test/release/package/programs/**/*.ts'],
    rules: { '@typescript-eslint/no-unnecessary-type-annotations': 'off' },
  },
  // Prisma and its types are installed only when the example runs.
  { files: ['examples/prisma/prisma.config.ts'], extends: [tseslint.configs.disableTypeChecked] },
);
