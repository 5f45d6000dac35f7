import { SERVICE_DIFFERENCES } from './services-differences.ts';

/** Both answers are pinned, so that nothing else hides behind the line. A missing header is ''. */
export type Case = readonly [
  line: RegExp,
  /** `body`, `waited` or a header; `status` stands for the whole answer, as "STATUS BODY". */
  part: string,
  consul: RegExp,
  /** A pattern, or how our answer follows from Consul's. */
  ours: RegExp | ((consul: string) => string),
];

export interface Difference {
  readonly reason: string;
  readonly cases: readonly Case[];
}

const ANY = /^/;
const NONE = /^$/;
const PLAIN_TEXT = /^text\/plain; charset=utf-8$/;
const UNCLEAN_PATH = /^(GET|PUT) (kv$|\S*(\/\/|\/\.|%2F%2F))/;
const FAILED_LIST = /^GET session\/list\?(dc=dc2|token=wrong)$/;

/** Where we differ from Consul 1.7.3. docs/compatibility/consul.md describes them for users. */
export const DIFFERENCES: readonly Difference[] = [
  {
    reason: 'A held key has a fencing token, which is sent in a header.',
    cases: [
      [
        /acquire=|"Verb":"lock"|GET kv\/[^?]+(\?(raw|index=.*|token=.*))?$/,
        'x-lockstep-token',
        NONE,
        /^[1-9]\d*(, [1-9]\d*)*$/,
      ],
    ],
  },
  {
    reason: 'Responses are not compressed.',
    cases: [
      [ANY, 'vary', /^Accept-Encoding$/, NONE],
      [/Accept-Encoding: gzip/, 'content-encoding', /^gzip$/, NONE],
    ],
  },
  {
    reason: 'Raw values, errors and redirects are always plain text, so that no browser runs them.',
    cases: [
      [ANY, 'x-content-type-options', NONE, /^nosniff$/],
      [/\?raw$/, 'content-type', /^(|text\/html.*|application\/octet-stream)$/, PLAIN_TEXT],
      [UNCLEAN_PATH, 'content-type', /^(|text\/html.*)$/, PLAIN_TEXT],
      [UNCLEAN_PATH, 'body', /^<a href=.*Moved Permanently/, NONE],
    ],
  },
  {
    reason:
      "Errors for malformed requests have the same status, but not the words of Go's parsers.",
    cases: [
      [/(flags|cas)\b/, 'body', /^strconv\.ParseUint: /, /^(flags|cas) must be an unsigned 64-bit/],
      [/^(PUT|DELETE) kv/, 'body', /^Conflicting flags: /, /^Conflicting flags: \w+, \w+$/],
      [/"TTL"/, 'body', /^Session TTL '\w+' invalid: /, /^Session TTL '\w+' invalid: use a/],
      [
        /session\/create|\/register/,
        'body',
        /^Request decode failed: /,
        /^Request decode failed: ./,
      ],
      [/^PUT txn/, 'body', /^Failed to parse body: /, /^Failed to parse body: ./],
      [/ns=team|Namespace/, 'body', /Enterprise feature$/, /^Namespaces and partitions are not/],
      [/%zz/, 'body', /^400 Bad Request$/, /^The URL has a % without two hex digits/],
    ],
  },
  {
    reason: "413 has no link to Consul's manual. After a txn it says `is too large`, for Vault.",
    cases: [
      [/^PUT kv\/big/, 'body', /too large/, (text) => text.replace(/ See .*/, '')],
      [/^PUT txn/, 'body', /too large/, (text) => text.replace(/(too large.*) See .*/, 'is $1')],
    ],
  },
  {
    reason: 'A query for an absent key waits for that key. In Consul, any write ends it early.',
    cases: [[/^GET kv\/b\/absent\?index=\$i&wait=1s$/, 'waited', /^false$/, /^true$/]],
  },
  {
    reason:
      'A txn that changes nothing reports the stored ModifyIndex. Consul reports a higher one.',
    cases: [
      [
        /"Key":"t\/same"/,
        'body',
        /"ModifyIndex":#\d\(above #\d\)/,
        (text) => text.replace(/("ModifyIndex":)#\d\(above (#\d)\)/, '$1$2'),
      ],
    ],
  },
  {
    reason: 'A key that one txn creates and deletes does not raise the index of its prefix.',
    cases: [[/^GET kv\/brief\//, 'x-consul-index', /^#1$/, /^#2$/]],
  },
  {
    reason: 'A txn may have 128 operations and `get-or-empty`, as in newer versions of Consul.',
    cases: [
      [/<65,/, 'status', /^413 /, /^200 {"Results":\[\],"Errors":null}$/],
      [/<129,/, 'body', /\(129 > 64\)$/, (text) => text.replace('64', '128')],
      [/get-or-empty/, 'status', /^409 .*unknown KV verb/, /^200 .*"Key":"t\/none".*"Value":null/],
    ],
  },
  {
    reason: 'A txn operation without `KV` is an error. Consul skips it silently.',
    cases: [[/^PUT txn << \[{}\]$/, 'status', /^200 /, /^400 .*KV must be an object$/]],
  },
  {
    reason: 'A malformed session ID is an unknown session, not an internal error.',
    cases: [
      [/info\/nonsense/, 'status', /^500 .*UUID/, /^200 \[\]$/],
      [/renew\/nonsense/, 'status', /^500 .*UUID/, /^404 Session id 'nonsense' not found$/],
      [/destroy\/nonsense/, 'status', /^500 .*UUID/, /^200 true$/],
      [/acquire=nonsense/, 'body', /UUID/, /^invalid session "nonsense"$/],
    ],
  },
  {
    reason: 'A URL may name any key, and a write ignores `index` and `wait`.',
    cases: [
      [/^PUT kv\/unprintable\//, 'status', /^400 $/, /^200 true$/],
      [/^PUT kv\S+wait=5/, 'status', /^400 Invalid wait time$/, /^200 true$/],
    ],
  },
  {
    reason: 'A failed read of sessions has no index or leader headers.',
    cases: [
      [FAILED_LIST, 'x-consul-index', /^lowest$/, NONE],
      [FAILED_LIST, 'x-consul-knownleader', /^false$/, NONE],
      [FAILED_LIST, 'x-consul-lastcontact', /^0$/, NONE],
    ],
  },
  {
    reason: 'A request without the token is always 403. Consul pretends that lists are empty.',
    cases: [
      [
        /^GET (kv\/\?(recurse|keys)|session\/(list|info\/\$s))$/,
        'status',
        /^(404 |200 \[\])$/,
        /^403 Permission denied$/,
      ],
      [/^PUT txn /, 'status', /^409 .*"Permission denied"/, /^403 Permission denied$/],
    ],
  },
  {
    reason: 'Web pages of other origins are refused unless --cors lists them.',
    cases: [[/\[Origin: /, 'status', /^200 true$/, /^403 .*--cors/]],
  },
  {
    reason: 'A member is no Consul agent: `agent/self` has only what clients read, and `/` is 404.',
    cases: [
      [
        /^GET agent\/self$/,
        'body',
        /^{"Config":{"Datacenter":"dc1","NodeName":"n1",/,
        /^{"Config":{"Datacenter":"dc1","NodeName":"n1",.*"Member":{.*"Addr":"127/,
      ],
      [/^GET \/$/, 'status', /^200 Consul Agent$/, /^404 $/],
    ],
  },
  {
    reason: 'Nodes, Connect, events and ACL policies are out of scope.',
    cases: [
      [
        /^\w+ (catalog\/nodes|health\/node|connect|acl|event|query)/,
        'status',
        /^(200|401) /,
        /^501 .* is not supported\./,
      ],
      [/^PUT txn << \[{"Node"/, 'status', /^409 /, /^501 A Node operation is not supported\./],
    ],
  },
  ...SERVICE_DIFFERENCES,
];
