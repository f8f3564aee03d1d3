import type { Resource } from './resources.ts';
import { badRequest } from './api-status.ts';
import { labelValueProblems, qualifiedNameProblems } from './validation.ts';

type LabelSelector = (labels: Readonly<Record<string, string>>) => boolean;

/**
 * Parses a label selector such as `app=web,tier in (a, b),!legacy`.
 *
 * @throws StatusError 400 with the API server's message
 */
export function parseLabelSelector(text: string): LabelSelector | undefined {
  const requirements = new LabelSelectorParser(text).parse();
  if (requirements.length === 0) return undefined;
  return (labels) => requirements.every((isMet) => isMet(labels));
}

const SYMBOLS = ['==', '!=', '!', '=', '>', '<', '(', ')', ','];

class LabelSelectorParser {
  readonly #tokens: readonly string[];
  #next = 0;

  constructor(text: string) {
    this.#tokens = text.match(/==|!=|[!=<>(),]|[^\s!=<>(),]+/g) ?? [];
  }

  parse(): LabelSelector[] {
    const requirements: LabelSelector[] = [];
    if (this.#tokens.length === 0) return requirements;
    if (this.#isSymbol() && this.#peek() !== '!') {
      throw badRequest(`found '${this.#peek()}', expected: !, identifier, or 'end of string'`);
    }
    for (;;) {
      requirements.push(this.#requirement());
      const token = this.#take();
      if (token === '') return requirements;
      if (token !== ',') throw badRequest(`found '${token}', expected: ',' or 'end of string'`);
      if (this.#isSymbol() && this.#peek() !== '!') {
        throw badRequest(`found '${this.#peek()}', expected: identifier after ','`);
      }
    }
  }

  #requirement(): LabelSelector {
    const isNegated = this.#peek() === '!';
    if (isNegated) this.#take();
    const key = this.#key();
    if (isNegated) return (labels) => labels[key] === undefined;
    const operator = this.#peek();
    if (operator === '' || operator === ',') return (labels) => labels[key] !== undefined;
    this.#take();
    const matchesValues =
      (values: readonly string[], isWanted: boolean): LabelSelector =>
      ({ [key]: value }) =>
        (value !== undefined && values.includes(value)) === isWanted;
    switch (operator) {
      case 'in':
      case 'notin':
        return matchesValues(this.#values(), operator === 'in');
      case '=':
      case '==':
      case '!=':
        return matchesValues([this.#value(key)], operator !== '!=');
      case '>':
      case '<': {
        const limit = this.#integer();
        // A missing label converts to NaN, so both `>` and `<` are false.
        return (labels) =>
          operator === '>' ? Number(labels[key]) > limit : Number(labels[key]) < limit;
      }
      default:
        throw problem(`found '${operator}', expected: in, notin, =, ==, !=, gt, lt`);
    }
  }

  #key(): string {
    if (this.#isSymbol()) throw problem(`found '${this.#peek()}', expected: identifier`);
    const key = this.#take();
    const [why] = qualifiedNameProblems(key);
    if (why !== undefined) throw problem(invalidValue('<nil>', key, why));
    return key;
  }

  #value(key: string): string {
    const token = this.#peek();
    if (token === '' || token === ',') return '';
    if (SYMBOLS.includes(token)) throw problem(`found '${token}', expected: identifier`);
    this.#take();
    const [why] = labelValueProblems(token);
    if (why !== undefined) throw problem(invalidValue(`values[0][${key}]`, token, why));
    return token;
  }

  #integer(): number {
    const token = this.#take();
    if (/^[-+]?\d+$/.test(token)) return Number(token);
    const why = "for 'Gt', 'Lt' operators, the value must be an integer";
    throw problem(invalidValue('values[0]', token, why));
  }

  #values(): string[] {
    if (this.#take() !== '(') {
      throw problem(`found '${this.#tokens[this.#next - 1] ?? ''}' expected: '('`);
    }
    const values: string[] = [];
    for (;;) {
      const token = this.#take();
      if (token === ')') return [...values, ''];
      if (token === '') throw problem("found '', expected: ',' or ')'");
      if (token === ',') {
        values.push('');
        continue;
      }
      values.push(token);
      const next = this.#take();
      if (next === ')') return values;
      if (next !== ',') throw problem(`found '${next}', expected: ',' or ')'`);
    }
  }

  /** Whether the next token is a symbol or the end of the text. */
  #isSymbol(): boolean {
    return this.#peek() === '' || SYMBOLS.includes(this.#peek());
  }

  #peek(): string {
    return this.#tokens[this.#next] ?? '';
  }

  #take(): string {
    return this.#tokens[this.#next++] ?? '';
  }
}

function problem(what: string): Error {
  return badRequest(`unable to parse requirement: ${what}`);
}

function invalidValue(at: string, value: string, why: string): string {
  return `${at}: Invalid value: ${JSON.stringify(value)}: ${why}`;
}

interface FieldRequirement {
  readonly field: string;
  readonly equal: boolean;
  readonly value: string;
}

/**
 * Parses a field selector such as `metadata.name=invoices,spec.nodeName!=a`.
 *
 * @throws StatusError 400 if the text or a field is invalid
 */
export function parseFieldSelector(text: string, resource: Resource): FieldRequirement[] {
  const requirements: FieldRequirement[] = [];
  for (const term of text.split(/(?<!\\),/).sort()) {
    if (term === '') continue;
    const match = /^([^=!]*)(==|!=|=)(.*)$/s.exec(term);
    if (!match) {
      throw badRequest(`invalid selector: '${text}'; can't understand '${term}'`);
    }
    const [, field = '', operator, value = ''] = match;
    if (!(field in resource.fields)) throw badRequest(unknownField(field, resource));
    requirements.push({ field, equal: operator !== '!=', value: value.replace(/\\(.)/g, '$1') });
  }
  return requirements;
}

/**
 * Returns the error message for an unsupported field selector. kube-apiserver has two wordings. One is for kinds that
 * support only name and namespace, and the second is for all other kinds.
 */
function unknownField(field: string, { fields }: Resource): string {
  const names = Object.keys(fields);
  if (names.length > 2) return `field label not supported: ${field}`;
  const known = names.map((name) => JSON.stringify(name)).join(', ');
  return `${JSON.stringify(field)} is not a known field selector: only ${known}`;
}
