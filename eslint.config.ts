import { defineConfig, type Config } from 'eslint/config';
import tseslint from 'typescript-eslint';

/** The folders of `src`. Each may import only from those before it, so that no import goes in circles. */
const LAYERS = [
  ...['base', 'formats', 'cluster', 'lease', 'session', 'lock', 'election', 'teams', 'schedule'],
  ...['state', 'lock-server', 'inspect', 'api', 'index', 'recovery', 'testing', 'adapters', 'cli'],
  'browser',
];

const layers = LAYERS.slice(0, -1).map((layer, position): Config => {
  const later = LAYERS.slice(position + 1);
  return {
    files: [`src/${layer}/**/*.ts`],
    rules: {
      'no-restricted-imports': [
        'error',
        {
          patterns: [
            {
              regex: `^(\\.\\./)+(${later.join('|')})(/|\\.ts$)`,
              message: `src/${layer} may import only from: ${LAYERS.slice(0, position + 1).join(', ')}.`,
            },
          ],
        },
      ],
    },
  };
});

export default defineConfig(
  { ignores: ['dist*/', 'node_modules/'] },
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
          message: 'Use onlyIf() or needs() of test/conditions.ts.',
        },
      ],
    },
  },
  {
    files: ['src/**/*.ts'],
    // These are programs of their own; the other code also runs in tests with jsdom.
    ignores: ['src/{browser,cli,recovery}/**', 'src/base/errors.ts'],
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
);
