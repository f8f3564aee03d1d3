import { defineConfig, type OxlintOverride } from 'oxlint';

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
function restrictImports(folder: string, forbidden: readonly string[]): OxlintOverride {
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

function sublayers(layer: string, order: readonly string[]): OxlintOverride[] {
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

export default defineConfig({
  // Prisma and its types are installed only when the example runs.
  ignorePatterns: ['coverage/', 'dist*/', 'examples/prisma/prisma.config.ts'],
  plugins: ['typescript'],
  jsPlugins: ['./scripts/lint-rules.ts'],
  options: { typeAware: true, reportUnusedDisableDirectives: 'error' },
  categories: { correctness: 'error' },
  // With the category above, these are the rules of `strict-type-checked` in typescript-eslint.
  rules: {
    'no-var': 'error',
    'prefer-const': 'error',
    'prefer-rest-params': 'error',
    'prefer-spread': 'error',
    'no-array-constructor': 'error',
    'typescript/no-deprecated': 'error',
    'typescript/no-dynamic-delete': 'error',
    'typescript/no-empty-object-type': 'error',
    'typescript/no-explicit-any': 'error',
    'typescript/no-generated-empty-object-type': 'error',
    'typescript/no-invalid-void-type': 'error',
    'typescript/no-misused-promises': 'error',
    'typescript/no-mixed-enums': 'error',
    'typescript/no-namespace': 'error',
    'typescript/no-non-null-asserted-nullish-coalescing': 'error',
    'typescript/no-non-null-assertion': 'error',
    'typescript/no-require-imports': 'error',
    'typescript/no-unnecessary-boolean-literal-compare': 'error',
    'typescript/no-unnecessary-condition': 'error',
    'typescript/no-unnecessary-template-expression': 'error',
    'typescript/no-unnecessary-type-annotations': 'error',
    'typescript/no-unnecessary-type-arguments': 'error',
    'typescript/no-unnecessary-type-assertion': 'error',
    'typescript/no-unnecessary-type-constraint': 'error',
    'typescript/no-unnecessary-type-conversion': 'error',
    'typescript/no-unnecessary-type-parameters': 'error',
    'typescript/no-unsafe-argument': 'error',
    'typescript/no-unsafe-assignment': 'error',
    'typescript/no-unsafe-call': 'error',
    'typescript/no-unsafe-class-instance-assignment': 'error',
    'typescript/no-unsafe-enum-assignment': 'error',
    'typescript/no-unsafe-enum-comparison': 'error',
    'typescript/no-unsafe-function-type': 'error',
    'typescript/no-unsafe-member-access': 'error',
    'typescript/no-unsafe-never': 'error',
    'typescript/no-unsafe-return': 'error',
    'no-useless-constructor': 'error',
    'typescript/only-throw-error': 'error',
    'typescript/prefer-literal-enum-member': 'error',
    'typescript/prefer-promise-reject-errors': 'error',
    'typescript/prefer-reduce-type-parameter': 'error',
    'typescript/prefer-return-this-type': 'error',
    'typescript/related-getter-setter-pairs': 'error',
    'typescript/require-await': 'error',
    'typescript/restrict-comparison-operands': 'error',
    'typescript/unified-signatures': 'error',
    'typescript/use-unknown-in-catch-callback-variable': 'error',
    'typescript/ban-ts-comment': ['error', { minimumDescriptionLength: 10 }],
    'typescript/restrict-plus-operands': [
      'error',
      {
        allowAny: false,
        allowBoolean: false,
        allowNullish: false,
        allowNumberAndString: false,
        allowRegExp: false,
      },
    ],
    'typescript/restrict-template-expressions': [
      'error',
      {
        allowAny: false,
        allowBoolean: false,
        allowNever: false,
        allowNullish: false,
        allowNumber: true,
        allowRegExp: false,
      },
    ],
    'typescript/return-await': ['error', 'error-handling-correctness-only'],
    'typescript/no-extraneous-class': ['error', { allowWithDecorator: true }],
    'typescript/consistent-type-imports': 'error',
    'no-duplicate-imports': 'error',
    'no-control-regex': 'off',
    'no-setter-return': 'off',
    'no-unused-private-class-members': 'off',
    'typescript/require-array-sort-compare': 'off',
    'no-unused-vars': ['error', { varsIgnorePattern: '^_', argsIgnorePattern: '^_' }],
    'typescript/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
  },
  overrides: [
    ...layers,
    {
      files: ['test/**/*.ts'],
      rules: { 'local/no-skip': 'error', 'local/no-random-seed': 'error' },
    },
    {
      files: ['src/**/*.ts'],
      // The excluded folders contain standalone programs. All other folders contain library code, which must also work
      // in users' tests under jsdom.
      excludeFiles: [
        'src/{admin,cli,cli-runtime,dashboard,operator,sidecar,supervisor}/**',
        'src/util/errors.ts',
      ],
      env: { node: true },
      rules: {
        'no-restricted-globals': [
          'error',
          ...[
            'TextDecoder',
            'TextEncoder',
            'setImmediate',
            'clearImmediate',
            'structuredClone',
          ].map((name) => ({ name, message: 'jsdom lacks it: import it from a module of Node.' })),
        ],
        'local/no-instanceof-error': 'error',
      },
    },
    // Nest reads the types of parameters at run time. oxlint does not know that, and its fix would break the injection.
    {
      files: ['examples/*/nest.ts', 'test/release/package/programs/nestjs.ts'],
      rules: { 'typescript/consistent-type-imports': 'off' },
    },
    // The annotations in these programs test the published types.
    {
      files: ['test/release/package/programs/**/*.ts'],
      rules: { 'typescript/no-unnecessary-type-annotations': 'off' },
    },
  ],
});
