/** The effective settings of a kubeconfig. */
export interface Settings {
  readonly namespace: string;
  readonly token: string;
  readonly insecure: boolean;
}

/** A test case: a kubeconfig file in one encoding or YAML style, and the expected result of reading it. */
interface Variant {
  readonly name: string;
  readonly file: string | Buffer;
  /** The expected settings, or the expected error. */
  readonly expected: Settings | RegExp;
  /**
   * Set for a file that kubectl rejects but leasehold accepts. leasehold accepts such a file because its meaning is
   * unambiguous.
   */
  readonly isRefusedByKubectl?: true;
}

const PLAIN = `apiVersion: v1
kind: Config
current-context: here
clusters:
- name: c
  cluster:
    server: https://127.0.0.1:1
users:
- name: u
  user:
    token: abc
contexts:
- name: here
  context:
    cluster: c
    user: u
    namespace: billing
`;
const SETTINGS: Settings = { namespace: 'billing', token: 'abc', insecure: false };

function written(name: string, file: string | Buffer): Variant {
  return { name, file, expected: SETTINGS };
}

function namespace(value: string, expected: string | RegExp): Variant {
  const meaning = typeof expected === 'string' ? { ...SETTINGS, namespace: expected } : expected;
  return {
    name: `namespace: ${value}`,
    file: PLAIN.replace('billing', value),
    expected: meaning,
  };
}

function user(fields: string, expected: string | RegExp): Variant {
  const meaning = typeof expected === 'string' ? { ...SETTINGS, token: expected } : expected;
  return {
    name: `user: ${JSON.stringify(fields)}`,
    file: PLAIN.replace('token: abc', fields),
    expected: meaning,
  };
}

function skipsVerification(value: string, expected: boolean | RegExp): Variant {
  const meaning = typeof expected === 'boolean' ? { ...SETTINGS, insecure: expected } : expected;
  return {
    name: `insecure-skip-tls-verify: ${value}`,
    file: PLAIN.replace('127.0.0.1:1\n', `127.0.0.1:1\n    insecure-skip-tls-verify: ${value}\n`),
    expected: meaning,
  };
}

const QUOTES = /contexts\[here\]\.context\.namespace must be a string: put \S+ in quotes$/;
const BOOLEAN = /clusters\[c\]\.cluster\.insecure-skip-tls-verify must be true or false, without/;

export const VARIANTS: readonly Variant[] = [
  written('as kubectl writes it', PLAIN),
  written('UTF-8 with a byte-order mark', `\uFEFF${PLAIN}`),
  written('UTF-16, as PowerShell 5 redirects', Buffer.from(`\uFEFF${PLAIN}`, 'utf16le')),
  written('UTF-16, big-endian', Buffer.from(`\uFEFF${PLAIN}`, 'utf16le').swap16()),
  {
    name: 'UTF-16 without a byte-order mark',
    file: Buffer.from(PLAIN, 'utf16le'),
    expected: /is neither UTF-8 nor UTF-16 with a byte-order mark$/,
  },
  {
    name: 'a name in a code page of Windows',
    file: Buffer.from(PLAIN.replace('billing', 'bücher'), 'latin1'),
    expected: /contexts\[here\]\.context\.namespace is not UTF-8$/,
  },
  {
    ...written('a comment in a code page', Buffer.from(`# für alle\n${PLAIN}`, 'latin1')),
    isRefusedByKubectl: true,
  },
  written('line ends of Windows', PLAIN.replaceAll('\n', '\r\n')),
  written('line ends of old editors', PLAIN.replaceAll('\n', '\r')),
  written('JSON with tabs', jsonWithTabs()),
  written('a tab before a comment', PLAIN.replace('abc', 'abc\t# old')),
  {
    name: 'indented with a tab',
    file: PLAIN.replace('    token', '\ttoken'),
    expected: /is not YAML: tab .* in line 11$/,
  },
  written('several documents', `---\n${PLAIN}---\ncurrent-context: other\n`),
  { name: 'an empty first document', file: `---\n---\n${PLAIN}`, expected: /no current-context/ },
  written('a key that is there twice', PLAIN.replace('token: abc', 'token: old\n    token: abc')),
  written('an anchor', PLAIN.replace('billing', '&a billing').replace('v1\n', 'v1\nx: &b 1\n')),
  {
    name: 'a merged mapping',
    file: `${PLAIN}- name: other
  context:
    <<: { cluster: c, user: u, namespace: shop }
    namespace: books
`.replace('current-context: here', 'current-context: other'),
    expected: { ...SETTINGS, namespace: 'books' },
  },
  {
    ...written('a fault where it does not matter', `${PLAIN}- name: 7\n  context: { user: 8 }\n`),
    isRefusedByKubectl: true,
  },
  {
    name: 'a context whose name is a number',
    file: PLAIN.replaceAll('here', '2024'),
    expected: /: current-context must be a string: put 2024 in quotes$/,
  },
  namespace('"2024"', '2024'),
  namespace('!!str 2024', '2024'),
  namespace('2024-01-31', '2024-01-31'),
  namespace('10.1.2', '10.1.2'),
  namespace('null', 'default'),
  namespace('~', 'default'),
  namespace('', 'default'),
  namespace('""', 'default'),
  namespace('2024', QUOTES),
  namespace('0777', QUOTES),
  namespace('1e5', QUOTES),
  namespace('true', QUOTES),
  namespace('[billing]', /contexts\[here\]\.context\.namespace must be a string$/),
  { ...namespace('on', 'on'), isRefusedByKubectl: true },
  user("token: 'abc'", 'abc'),
  user('token: >-\n      abc', 'abc'),
  user('token: abc#1', 'abc#1'),
  user('token: 12345', /users\[u\]\.user\.token must be a string: put it in quotes$/),
  user('token: 12e45', /users\[u\]\.user\.token must be a string: put it in quotes$/),
  user('token:abc', /users\[u\]\.user must be a mapping$/),
  user('token: abc\n    as: 7', /users\[u\]\.user\.as must be a string: put 7 in quotes$/),
  user('as: a\n    as-groups: b', /users\[u\]\.user\.as-groups must be a list of strings$/),
  skipsVerification('yes', true),
  skipsVerification('True', true),
  skipsVerification('off', false),
  skipsVerification('null', false),
  skipsVerification('"true"', BOOLEAN),
  skipsVerification('1', BOOLEAN),
];

function jsonWithTabs(): string {
  const config = {
    'current-context': 'here',
    clusters: [{ name: 'c', cluster: { server: 'https://127.0.0.1:1' } }],
    users: [{ name: 'u', user: { token: 'abc' } }],
    contexts: [{ name: 'here', context: { cluster: 'c', user: 'u', namespace: 'billing' } }],
  };
  return JSON.stringify(config, null, '\t');
}
