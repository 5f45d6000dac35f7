/**
 * Who may ask for what while authentication is on, as requests of the JSON gateway. Run against our
 * server here, and against etcd itself in `test/interop`.
 */
import { closedAddress } from '../../../test/support/ports.ts';

/** Bytes as the gateway takes them. */
const k = (text: string): string => Buffer.from(text).toString('base64');
const END = k('\0');

export type Caller = 'nobody' | 'bob' | 'alice' | 'root';
export const CALLERS: readonly Caller[] = ['nobody', 'bob', 'alice', 'root'];

type Request = readonly [path: string, body: object];

const grant = (permType: string, key: string, range_end = ''): Request => [
  'auth/role/grant',
  { name: 'clerk', perm: { permType, key: k(key), range_end: k(range_end) } },
];
const attach = (lease: number, key: string): Request => ['kv/put', { key: k(key), lease }];

/**
 * `alice` may read and write a … c by two grants that touch, read `r`, and write `v` and `w`;
 * `bob` may do nothing. She may write all keys of lease 1 and 4, not all of 2, and read not all of 3.
 */
const SETUP: readonly Request[] = [
  ['auth/user/add', { name: 'root', password: 'root-password' }],
  ['auth/user/grant', { user: 'root', role: 'root' }],
  ['auth/user/add', { name: 'alice', password: 'alice-password' }],
  ['auth/user/add', { name: 'bob', password: 'bob-password' }],
  ['auth/role/add', { name: 'clerk' }],
  ['auth/role/add', { name: 'other' }],
  grant('READWRITE', 'a', 'b'),
  grant('READWRITE', 'b', 'c'),
  grant('READ', 'r'),
  grant('WRITE', 'v'),
  grant('WRITE', 'w'),
  grant('READWRITE', 'x', '\0'),
  ['auth/user/grant', { user: 'alice', role: 'clerk' }],
  ...[1, 2, 3, 4].map((ID): Request => ['lease/grant', { ID, TTL: 600 }]),
  attach(1, 'a1'),
  attach(2, 'a2'),
  attach(2, 'q'),
  attach(3, 'v'),
  attach(4, 'a4'),
  ['auth/enable', {}],
];

export const ok = 'ok';
const empty = '3 etcdserver: user name is empty';
export const denied = '7 etcdserver: permission denied';
/** Anything but a refusal for want of permission. */
export const heard = 'heard';
export const REFUSED = /^\d+ etcdserver: (?:user name is empty|permission denied)$/;

/** An outcome in the words of the table. */
export function judged(outcome: string, expected: string): string {
  return expected === heard && !REFUSED.test(outcome) ? heard : outcome;
}

const noLease = '5 etcdserver: requested lease not found';

export type Row = readonly [
  path: string,
  body: object,
  nobody: string,
  bob: string,
  alice: string,
  root: string,
];

const txn = (operations: object, success = true): Request => [
  'kv/txn',
  success ? { success: [operations] } : { failure: [operations] },
];
const get = (key: string, range_end = ''): object => ({
  request_range: { key: k(key), range_end: k(range_end) },
});
const put = (key: string, more = {}): object => ({ request_put: { key: k(key), ...more } });
const remove = (key: string, more = {}): object => ({
  request_delete_range: { key: k(key), ...more },
});
const compare = (key: string, range_end = ''): Request => [
  'kv/txn',
  { compare: [{ target: 'VERSION', key: k(key), range_end: k(range_end), version: 99 }] },
];
const watch = (key: string, range_end = ''): Request => [
  'watch',
  { create_request: { key: k(key), range_end: k(range_end) } },
];

const byAnyUser = [empty, ok, ok, ok] as const;
const byRoot = [empty, denied, denied, ok] as const;
const rootIsHeard = [empty, denied, denied, heard] as const;
const byAlice = [empty, denied, ok, ok] as const;

const KEYS: readonly Row[] = [
  ['kv/range', { key: k('a') }, ...byAlice],
  ['kv/range', { key: k('a'), serializable: true }, ...byAlice],
  ['kv/range', { key: k('a'), range_end: k('c') }, ...byAlice],
  ['kv/range', { key: k('a'), range_end: k('c\0') }, ...byRoot],
  ['kv/range', { key: k('a'), range_end: END }, ...byRoot],
  ['kv/range', { key: k('y'), range_end: END }, ...byAlice],
  ['kv/range', { key: k('r') }, ...byAlice],
  ['kv/range', { key: k('r'), range_end: k('s') }, ...byRoot],
  ['kv/range', { key: k('w') }, ...byRoot],
  ['kv/put', { key: k('a') }, ...byAlice],
  ['kv/put', { key: k('r') }, ...byRoot],
  ['kv/put', { key: k('w') }, ...byAlice],
  ['kv/put', { key: k('w'), prev_kv: true }, ...byRoot],
  ['kv/put', { key: k('a9'), lease: 1 }, ...byAlice],
  ['kv/put', { key: k('a9'), lease: 2 }, ...byRoot],
  ['kv/put', { key: k('a9'), lease: 99 }, empty, denied, noLease, noLease],
  ['kv/deleterange', { key: k('a9') }, ...byAlice],
  ['kv/deleterange', { key: k('w') }, ...byAlice],
  ['kv/deleterange', { key: k('w'), prev_kv: true }, ...byRoot],
  ['kv/deleterange', { key: k('r') }, ...byRoot],
  ['kv/deleterange', { key: k('b'), range_end: k('d') }, ...byRoot],
  ['kv/compaction', { revision: 2 }, ...byRoot],
];

const TRANSACTIONS: readonly Row[] = [
  [...compare('a'), ...byAlice],
  [...compare('w'), ...byRoot],
  [...compare('a', 'd'), ...byRoot],
  [...txn(get('a')), ...byAlice],
  [...txn(get('w')), ...byRoot],
  [...txn(put('a')), ...byAlice],
  [...txn(put('r')), ...byRoot],
  [...txn(put('r'), false), ...byRoot],
  [...txn(put('w', { prev_kv: true })), ...byRoot],
  [...txn(put('a9', { lease: 2 })), ...byRoot],
  [...txn(remove('a9')), ...byAlice],
  [...txn(remove('r'), false), ...byRoot],
  [...txn(remove('w', { prev_kv: true })), ...byRoot],
  [...txn({ request_txn: { success: [put('a')] } }), ...byAlice],
  [...txn({ request_txn: { failure: [put('r')] } }), ...byRoot],
  [...txn({ request_txn: compare('w')[1] }), ...byRoot],
];

const WATCHES: readonly Row[] = [
  [...watch('a'), ...byAlice],
  [...watch('a', 'c'), ...byAlice],
  [...watch('r'), ...byAlice],
  [...watch('r', '\0'), ...byRoot],
  [...watch('y', '\0'), ...byAlice],
  [...watch('w'), ...byRoot],
  [...watch('', '\0'), ...byRoot],
];

const LEASES: readonly Row[] = [
  ['lease/grant', { TTL: 600 }, ...byAnyUser],
  ['lease/keepalive', { ID: 1 }, ...byAlice],
  ['lease/keepalive', { ID: 2 }, ...byRoot],
  ['lease/keepalive', { ID: 99 }, ...byAnyUser],
  ['lease/timetolive', { ID: 3 }, ...byAnyUser],
  ['lease/timetolive', { ID: 3, keys: true }, ...byRoot],
  ['lease/timetolive', { ID: 1, keys: true }, ...byAlice],
  ['lease/leases', {}, ...byRoot],
  ['lease/revoke', { ID: 2 }, ...byRoot],
  ['lease/revoke', { ID: 4 }, empty, denied, ok, noLease],
  ['lease/revoke', { ID: 99 }, empty, noLease, noLease, noLease],
];

const OPERATORS: readonly Row[] = [
  ['cluster/member/list', {}, ...byAnyUser],
  [
    'cluster/member/add',
    { peerURLs: [`http://${await closedAddress()}`], isLearner: true },
    ...byRoot,
  ],
  [
    'cluster/member/update',
    { ID: 1, peerURLs: [`http://${await closedAddress()}`] },
    ...rootIsHeard,
  ],
  ['cluster/member/promote', { ID: 1 }, ...rootIsHeard],
  ['cluster/member/remove', { ID: 1 }, ...rootIsHeard],
  ['maintenance/status', {}, ...byAnyUser],
  ['maintenance/alarm', {}, ...byAnyUser],
  ['maintenance/alarm', { action: 'DEACTIVATE', alarm: 'NOSPACE' }, ...byRoot],
  ['maintenance/defragment', {}, ...byRoot],
  ['maintenance/hash', {}, ...rootIsHeard],
  ['maintenance/hashkv', {}, ...rootIsHeard],
  ['maintenance/snapshot', {}, ...rootIsHeard],
  ['maintenance/transfer-leadership', { targetID: 1 }, ...rootIsHeard],
  ['maintenance/downgrade', { action: 'VALIDATE', version: '1.0' }, ...rootIsHeard],
];

const USERS: readonly Row[] = [
  ['auth/status', {}, ok, ok, ok, ok],
  ['auth/enable', {}, ...byRoot],
  ['auth/user/add', { name: 'carol', password: 'x' }, ...byRoot],
  ['auth/user/get', { name: 'alice' }, empty, denied, ok, ok],
  ['auth/user/get', { name: 'root' }, ...byRoot],
  ['auth/user/list', {}, ...byRoot],
  ['auth/user/changepw', { name: 'carol', password: 'y' }, ...byRoot],
  ['auth/user/grant', { user: 'carol', role: 'other' }, ...byRoot],
  ['auth/user/revoke', { name: 'carol', role: 'other' }, ...byRoot],
  ['auth/user/delete', { name: 'carol' }, ...byRoot],
  ['auth/role/add', { name: 'new' }, ...byRoot],
  ['auth/role/get', { role: 'clerk' }, ...byAlice],
  ['auth/role/get', { role: 'other' }, ...byRoot],
  ['auth/role/list', {}, ...byRoot],
  ['auth/role/grant', { name: 'new', perm: { key: k('n') } }, ...byRoot],
  ['auth/role/revoke', { role: 'new', key: k('n') }, ...byRoot],
  ['auth/role/delete', { role: 'new' }, ...byRoot],
  ['auth/user/delete', { name: 'root' }, ...rootIsHeard],
  ['auth/user/revoke', { name: 'root', role: 'root' }, ...rootIsHeard],
];

const RECIPES: readonly Row[] = [
  ['lock/lock', { name: k('a'), lease: 1 }, ...byAlice],
  ['lock/lock', { name: k('w'), lease: 3 }, ...byRoot],
  ['lock/unlock', { key: k('a/1') }, ...byAlice],
  ['lock/unlock', { key: k('w/1') }, ...byRoot],
  ['election/campaign', { name: k('b'), lease: 1 }, ...byAlice],
  ['election/campaign', { name: k('r'), lease: 3 }, ...byRoot],
  ['election/leader', { name: k('b') }, ...byAlice],
  ['election/leader', { name: k('w') }, ...rootIsHeard],
  ['election/resign', { leader: { key: k('b/1'), rev: 1 } }, ...byAlice],
  ['election/resign', { leader: { key: k('r/1'), rev: 1 } }, ...byRoot],
  ['election/proclaim', { leader: { key: k('r/1'), rev: 1 } }, ...rootIsHeard],
];

/** The server runs these as a client of its own, which loses the code of a refusal. */
const recipes = RECIPES.map(
  ([path, body, ...outcomes]) =>
    [path, body, ...outcomes.map((outcome) => outcome.replace(/^\d+ /, '2 '))] as unknown as Row,
);

export const ROWS: readonly Row[] = [
  ...KEYS,
  ...TRANSACTIONS,
  ...WATCHES,
  ...LEASES,
  ...OPERATORS,
  ...USERS,
  ...recipes,
];

/**
 * Ours alone, after ROWS, which leave both elections a leader: etcd ends the stream of an observer
 * that may not read, and does not say why. To read the key `r` is not to read those under `r/`.
 */
export const OBSERVERS: readonly Row[] = [
  ['election/observe', { name: k('b') }, ...byAlice],
  ['election/observe', { name: k('r') }, ...byRoot],
];

/** A gateway that the table is run against. */
export class AuthTable {
  readonly #origin: string;
  readonly #tokens: Map<Caller, string>;

  constructor(origin: string, tokens = new Map<Caller, string>()) {
    this.#origin = origin;
    this.#tokens = tokens;
  }

  /** Another member, asked with the same tokens. */
  at(origin: string): AuthTable {
    return new AuthTable(origin, this.#tokens);
  }

  /** Users, roles and leases are made, authentication is enabled and everybody logs in. */
  async setUp(): Promise<void> {
    for (const [path, body] of SETUP) {
      const outcome = await this.ask('nobody', path, body);
      if (outcome !== ok) throw new Error(`${path} ${JSON.stringify(body)}: ${outcome}`);
    }
    for (const name of ['root', 'alice', 'bob'] as const) {
      const response = await this.#post('auth/authenticate', {
        name,
        password: `${name}-password`,
      });
      this.#tokens.set(name, ((await response.json()) as { token: string }).token);
    }
  }

  tokenOf(caller: Caller): string | undefined {
    return this.#tokens.get(caller);
  }

  /** `ok`, or code and text of the refusal. A stream is judged by its first line. */
  async ask(caller: Caller, path: string, body: object): Promise<string> {
    const given = new AbortController();
    const response = await this.#post(path, body, this.#tokens.get(caller), given.signal);
    const line = await firstLine(response);
    given.abort();
    return outcomeOf(JSON.parse(line || '{}'));
  }

  #post(path: string, body: object, token?: string, signal?: AbortSignal): Promise<Response> {
    const headers: Record<string, string> = token === undefined ? {} : { Authorization: token };
    const text = JSON.stringify(body);
    const given = { method: 'POST', body: text, headers, ...(signal && { signal }) };
    return fetch(`${this.#origin}/v3/${path}`, given);
  }
}

async function firstLine(response: Response): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  for await (const chunk of response.body!) {
    text += decoder.decode(chunk, { stream: true });
    const end = text.indexOf('\n');
    if (end >= 0) return text.slice(0, end);
  }
  return text;
}

interface Answer {
  readonly code?: number;
  readonly message?: string;
  readonly error?: Answer;
  readonly result?: { readonly cancel_reason?: string };
}

const CODES: Readonly<Record<string, number>> = { PermissionDenied: 7, InvalidArgument: 3 };

function outcomeOf({ code, message, error, result }: Answer): string {
  if (typeof error === 'object') return outcomeOf(error);
  if (code !== undefined) return `${code} ${message}`;
  const reason = /^rpc error: code = (\w+) desc = (.*)$/.exec(result?.cancel_reason ?? '');
  return reason === null ? ok : `${CODES[reason[1]!]} ${reason[2]}`;
}
