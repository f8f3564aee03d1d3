import { load } from 'js-yaml';

/** A chart value and the description from its comment. */
interface DocumentedValue {
  /** The path of the value, such as `image.tag`. */
  readonly key: string;
  readonly description: string;
}

/**
 * Extracts the descriptions from `values.yaml`. A comment describes the next key, including all nested keys.
 *
 * @throws Error if a value has no comment
 */
function explainedValues(values: string): DocumentedValue[] {
  const rows: DocumentedValue[] = [];
  /** The parent keys of the current line, with their indentation. */
  let path: { readonly depth: number; readonly key: string; readonly explained: boolean }[] = [];
  let comment: string[] = [];
  for (const line of values.split('\n')) {
    const [, commentText] = /^ *# (.*)$/.exec(line) ?? [];
    const [, indent = '', name, value = ''] = /^( *)([\w.-]+):(.*)$/.exec(line) ?? [];
    if (commentText !== undefined) comment.push(commentText);
    if (name === undefined) continue;
    path = path.filter(({ depth }) => depth < indent.length);
    const key = [...path.map((outer) => outer.key), name].join('.');
    const isInside = path.some(({ explained }) => explained);
    if (comment.length > 0 && !isInside) rows.push({ key, description: comment.join(' ') });
    if (comment.length === 0 && !isInside && value !== '') {
      throw new Error(`values.yaml does not explain ${key}`);
    }
    path.push({ depth: indent.length, key: name, explained: comment.length > 0 });
    comment = [];
  }
  return rows;
}

interface Schema {
  description?: string;
  readonly $ref?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

/**
 * Adds the descriptions from `values.yaml` to the values schema, so that editors can show them.
 *
 * @param lockServer - the defaults of a `lockServers` entry, commented in the same way
 */
export function withDescriptions(text: string, values: string, lockServer: string): string {
  const schema = JSON.parse(text) as Schema;
  describe(schema, values);
  describe(schema.properties?.lockServers?.items, lockServer);
  return JSON.stringify(schema);
}

function describe(schema: Schema | undefined, values: string): void {
  for (const { key, description } of explainedValues(values)) {
    const names = key.split('.');
    let described = schema;
    for (const name of names) {
      // Do not follow a `$ref`: its target has its own description.
      if (described?.$ref === undefined) described = described?.properties?.[name];
    }
    if (!described) throw new Error(`values.schema.json does not have ${key}`);
    if (described.$ref === undefined) described.description = description;
  }
}

/**
 * Writes a table of values and their descriptions into the chart's README. Adjacent keys with the same default and
 * description share a row.
 *
 * @param table - the table's name in the README's marker comments
 * @param chart - the text of `values.yaml`. A key gets no row if `operator.<key>` has the same default and description
 *   in that text. Such keys are only listed below the table.
 */
export function withValues(readme: string, table: string, values: string, chart = '{}'): string {
  const beginning = `<!-- ${table}: written by npm run chart -->`;
  const begin = readme.indexOf(beginning);
  const end = readme.indexOf(`<!-- end of ${table} -->`);
  if (begin === -1 || end === -1) throw new Error(`the README has no markers for ${table}`);
  const known = new Map(explainedCells(chart));
  const rows: { readonly keys: string[]; readonly cells: string }[] = [];
  const shared: string[] = [];
  for (const [key, cells] of explainedCells(values)) {
    const last = rows.at(-1);
    if (known.get(`operator.${key}`) === cells) {
      shared.push(`\`${key}\``);
      continue;
    }
    if (last?.cells === cells) last.keys.push(`\`${key}\``);
    else rows.push({ keys: [`\`${key}\``], cells });
  }
  const lines = rows.map(({ keys, cells }) => `| ${keys.join(', ')} | ${cells} |`);
  const text = ['| value | default | |', '| --- | --- | --- |', ...lines].join('\n');
  const others =
    shared.length === 0 ? '' : `As [those of \`operator\`](#values): ${shared.join(', ')}.\n\n`;
  return `${readme.slice(0, begin)}${beginning}\n\n${text}\n\n${others}${readme.slice(end)}`;
}

/** The default and the description of each key, as cells of a table. */
function explainedCells(values: string): [key: string, cells: string][] {
  const defaults = load(values);
  return explainedValues(values).map(({ key, description }) => {
    const value = `\`${JSON.stringify(valueAt(defaults, key))}\``;
    return [key, `${cell(value)} | ${cell(description)}`];
  });
}

function valueAt(values: unknown, key: string): unknown {
  return key
    .split('.')
    .reduce<unknown>(
      (value, name) => (value as Readonly<Record<string, unknown>> | undefined)?.[name],
      values,
    );
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|');
}
