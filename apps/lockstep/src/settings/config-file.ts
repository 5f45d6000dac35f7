import { dirname, resolve as resolvePath } from 'node:path';
import { LockstepError } from '@lockstep/model';
import {
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  type Pair,
  parseDocument,
  type Scalar,
} from 'yaml';
import { OPTIONS, type Option } from './options.ts';
import { expandHome, isUndecoded, NO_SETTINGS, NOT_UTF8, readTextFile } from './text-file.ts';

/** The settings of a YAML file, by option name. */
export interface ConfigFile {
  /** Each value as it was typed: `007123` is not the number 7123. */
  readonly values: Readonly<Record<string, string>>;
  /** `file:line: key`, for errors. */
  readonly origins: Readonly<Record<string, string>>;
  /** The keys without a value, each with its origin. */
  readonly blanks: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
}

/** The sections of etcd's file, each with a function from its keys to flag names. */
const SECTIONS: ReadonlyMap<string, (name: string) => string> = new Map([
  [
    'client-transport-security',
    (name: string) => name.replace(/^allowed-/, 'client-cert-allowed-'),
  ],
  [
    'peer-transport-security',
    // Widely copied files repeat the prefix inside the section.
    (name: string) => `peer-${name.replace(/^peer-/, '').replace(/^allowed-/, 'cert-allowed-')}`,
  ],
  ['socket-options', (name: string) => `socket-${name}`],
]);

/** Files that people pass by mistake, each recognized by a typical line. */
const OTHER_FORMATS: readonly (readonly [line: RegExp, remedy: string])[] = [
  [
    /^(export )?(ETCD|LOCKSTEP)_\w+=/m,
    "it sets variables; load it with systemd's EnvironmentFile= or Docker's --env-file",
  ],
  [/^(dataDir|clientPort) *=/m, "it is ZooKeeper's file; pass it with --zoo-cfg"],
  [
    /^(bind|port|requirepass|tls-port|appendonly|maxmemory) +[^\s:]/m,
    'Lockstep does not read redis.conf; use --listen-redis for bind and port, ' +
      '--redis-password-file for requirepass, and --listen-redis-tls for tls-port',
  ],
];

const QUOTE = 'YAML gives # ! & * [ { and others a meaning, so put the value in single quotes';
const CORE_TAG = /^tag:yaml\.org,2002:(str|int|float|bool|null)$/;

/** Matches any spelling, so that a mistyped key is reported instead of silently dropped. */
const isPassword = (name: string): boolean => /^redis.?password$/i.test(name);

/**
 * Reads option names with scalars or lists of them, and etcd's sections. Throws INVALID_OPTION,
 * never with the text of a value: any line may hold a password.
 */
export function readConfigFile(path: string): ConfigFile {
  const lines = new LineCounter();
  // Text pasted from a web page may have a no-break space after a key.
  const text = readTextFile('--config', path).replace(/^( *[\w-]+:)\u00a0/gm, '$1 ');
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false });
  const refusal = (why: string) =>
    new LockstepError('INVALID_OPTION', '--config', `'${path}'`, why);
  const [error] = document.errors;
  const isMapping = error === undefined && isMap(document.contents);
  const other = isMapping ? undefined : OTHER_FORMATS.find(([line]) => line.test(text));
  if (other !== undefined) throw refusal(other[1]);
  if (error !== undefined) {
    const { line } = lines.linePos(error.pos[0]);
    const key = /^\s*([\w-]+):/.exec(text.split('\n')[line - 1] ?? '')?.[1];
    const cause = error.code.toLowerCase().replaceAll('_', ' ');
    const hint = SYNTAX_HINTS[error.code] ?? "write 'key: value', and quote special characters";
    throw refusal(`line ${line}${key ? ` (${key})` : ''} is not valid YAML: ${cause}; ${hint}`);
  }
  const values: Record<string, string> = {};
  const origins: Record<string, string> = {};
  const blanks = new Map<string, string>();
  const warnings: string[] = [];
  const { contents } = document;
  if (contents === null || isNull(contents)) throw refusal(NO_SETTINGS);
  if (!isMap(contents)) throw refusal("accepts a YAML mapping: lines of the form 'key: value'");

  const read = ({ key, value }: Pair, nameOf = (name: string) => name): void => {
    const { line } = lines.linePos((key as Node | null)?.range?.[0] ?? 0);
    const name = nameOf(isScalar(key) ? String(key.value).trim() : '');
    const origin = `${path}:${line}: ${name}`;
    const flagOf = SECTIONS.get(name);
    const node = resolve(value, document, origin);
    if (flagOf !== undefined && isMap(node)) {
      // The last value stays, so a key that etcd reads takes precedence over its prefixed form.
      const order = (pair: Pair): number => Number(!String(pair.key).startsWith('peer-'));
      for (const pair of [...node.items].sort((a, b) => order(a) - order(b))) read(pair, flagOf);
      return;
    }
    if (isPassword(name)) warnings.push(...checkPassword(node, origin));
    // A key without a value is left at its default, as in etcd's sample file.
    if (node === null || isNull(node)) return void blanks.set(name, origin);
    const items = isSeq(node) ? node.items.map((one) => resolve(one, document, origin)) : [node];
    if (!items.every(isScalar)) {
      throw refusalOfValue(origin, 'accepts one line of text or a list; check the indentation');
    }
    values[name] = items.map(asTyped).join(',');
    if (isUndecoded(values[name])) throw refusalOfValue(origin, NOT_UTF8);
    origins[name] = origin;
    if (values[name].trim() === '') blanks.set(name, origin);
  };
  for (const pair of contents.items) read(pair);
  if (Object.keys(values).length === 0) throw refusal(NO_SETTINGS);
  return { values: withBaseDirectory(values, path), origins, blanks, warnings };
}

/** With `base-dir`, relative paths start there instead of at the working directory. */
function withBaseDirectory(
  { 'base-dir': base, ...values }: Record<string, string>,
  path: string,
): Record<string, string> {
  if (base === undefined) return values;
  const directory = resolvePath(dirname(expandHome(path)), expandHome(base));
  for (const { name, type } of OPTIONS as readonly Option[]) {
    const value = values[name];
    const isPath = type.kind === 'file' || type.kind === 'path';
    if (isPath && value) values[name] = resolvePath(directory, expandHome(value));
  }
  return values;
}

const SYNTAX_HINTS: Readonly<Record<string, string>> = {
  DUPLICATE_KEY: 'give each key once',
  TAB_AS_INDENT: 'indent with spaces',
  MULTIPLE_DOCS: "remove the second '---'",
};

const refusalOfValue = (origin: string, why: string): LockstepError =>
  new LockstepError('INVALID_OPTION', origin, 'the value', why);

const isNull = (node: unknown): boolean => isScalar(node) && node.value === null;
const asTyped = (scalar: Scalar): string => scalar.source ?? String(scalar.value);

/** Follows an alias. Text that begins with `!` or `*` would otherwise be lost. */
function resolve(value: unknown, document: Document, origin: string): Node | null {
  const node = isAlias(value) ? value.resolve(document) : (value as Node | null);
  if (node === undefined || (node?.tag !== undefined && !CORE_TAG.test(node.tag))) {
    throw refusalOfValue(origin, QUOTE);
  }
  return node;
}

/** Refuses a password that YAML would drop or change. Returns warnings. */
function checkPassword(node: Node | null, origin: string): string[] {
  if (node === null || isNull(node)) {
    throw refusalOfValue(origin, `the key has no value; ${QUOTE}, or write '' for no password`);
  }
  if (!isScalar(node) || node.anchor !== undefined) throw refusalOfValue(origin, QUOTE);
  if (node.type !== 'PLAIN' || node.comment === undefined) return [];
  return [`${origin}: the text from ' #' on is a comment. Quote the password if it contains '#'.`];
}
