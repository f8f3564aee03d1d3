import { LeaseholdError } from '../../index.ts';

/** Returns the name of a lock for the arguments of a call. */
export type NameOf = (args: readonly unknown[]) => string;

const SPACE = String.raw`(?:\s|/\*[\s\S]*?\*/|//.*\n)*`;
const IDENTIFIER = String.raw`[\p{ID_Start}$_][\p{ID_Continue}$]*`;
const FUNCTION_HEAD = new RegExp(
  `^(?:async\\b)?\\s*(?:function\\b)?\\s*\\*?\\s*(?:${IDENTIFIER})?\\s*\\(`,
  'u',
);
const PARAMETER = new RegExp(`${SPACE}(${IDENTIFIER})${SPACE}([,)=])`, 'uy');
const PLACEHOLDER = new RegExp(`:(${IDENTIFIER}(?:\\.${IDENTIFIER})*)`, 'gu');

/**
 * Compiles a template such as `invoice-:id` or `invoice-:order.id`, whose placeholders refer to method parameters.
 *
 * @param source - the method's source code
 * @param where - the method's name, for error messages
 * @throws LeaseholdError `INVALID_ARGUMENT` if the method has no such parameter
 */
export function compileNameTemplate(template: string, source: string, where: string): NameOf {
  const parameters = parametersOf(source);
  const placeholders = new Map(
    [...template.matchAll(PLACEHOLDER)].map(([, path = '']) => {
      const [parameter = '', ...properties] = path.split('.');
      const index = parameters.indexOf(parameter);
      if (index !== -1) return [path, { index, properties }];
      throw new LeaseholdError(
        'INVALID_ARGUMENT',
        `@Locked('${template}') of ${where}: no parameter ${parameter} was found in the method, perhaps because of another decorator or a minifier: give a function that returns the name, such as (id: string) => \`invoice-\${id}\``,
      );
    }),
  );
  return (args) =>
    template.replace(PLACEHOLDER, (placeholder, path: string) => {
      const { index = 0, properties = [] } = placeholders.get(path) ?? {};
      return textOf(valueAt(args[index], properties), placeholder, where);
    });
}

/**
 * Parses a function's source code, and returns the names of the leading parameters. Parsing stops at a default value or
 * a destructured parameter, because the end of such a parameter is hard to find. A wrong guess would map a name to the
 * wrong argument. Templates use names, because a position would select the wrong lock once somebody adds a parameter.
 */
export function parametersOf(source: string): readonly string[] {
  const names: string[] = [];
  PARAMETER.lastIndex = FUNCTION_HEAD.exec(source)?.[0].length ?? source.length;
  for (let found; (found = PARAMETER.exec(source));) {
    names.push(found[1] ?? '');
    if (found[2] !== ',') break;
  }
  return names;
}

function valueAt(argument: unknown, properties: readonly string[]): unknown {
  return properties.reduce<unknown>(
    (value, property) => (value as Record<string, unknown> | null | undefined)?.[property],
    argument,
  );
}

/**
 * Converts an argument to text for the lock name. Accepts only numbers and non-empty strings. Objects, for example,
 * would all become `[object Object]`, so unrelated calls would share one lock.
 */
function textOf(value: unknown, placeholder: string, where: string): string {
  const isText = typeof value === 'string' && value !== '';
  if (isText || typeof value === 'number' || typeof value === 'bigint') return String(value);
  const what =
    value === ''
      ? 'empty'
      : value === null || value === undefined
        ? String(value)
        : `of type ${typeof value}`;
  throw new LeaseholdError(
    'INVALID_ARGUMENT',
    `@Locked on ${where} cannot build the lock name: the argument for ${placeholder} is ${what}; pass a non-empty string or a number`,
  );
}
