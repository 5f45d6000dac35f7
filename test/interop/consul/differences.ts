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
const UNCLEAN_PATH =
  /^\w+ ((kv|session\/(info|renew|destroy|node))($|\?)|\S*(\/\/|\/\.|%2F%2F|%2E))/;
const UNPRINTABLE = /^\w+ kv\/\S*%(0[019A]|C2%A0|E2%80)/;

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
      [/ns=|Namespace/, 'body', /Enterprise feature$/, /^Namespaces and partitions are not/],
      [/%zz/, 'body', /^(400 Bad Request)?$/, /^The URL has a % without two hex digits/],
      [/info\/z/, 'body', /^failed session lookup: /, /^failed session lookup: .*UUID must be/],
      [/=%zz/, 'content-type', NONE, PLAIN_TEXT],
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
    reason: 'A URL may name any key, and a write ignores the options of reads.',
    cases: [
      [UNPRINTABLE, 'status', /^400 $/, /^(200 true|404 )$/],
      [/^PUT kv\S+stale&consistent/, 'status', /^400 Cannot specify/, /^200 true$/],
      [/^(PUT|DELETE) kv\S+wait=5/, 'status', /^400 Invalid wait time$/, /^200 true$/],
    ],
  },
  {
    reason: 'Newer versions of Consul have changed this, and we follow them.',
    cases: [
      [
        /"Key":"t\/same"/,
        'body',
        /"ModifyIndex":#\d\(above #\d\)/,
        (text) => text.replace(/("ModifyIndex":)#\d\(above (#\d)\)/, '$1$2'),
      ],
      [/datacenter=dc2/, 'status', /^200 /, /^500 No path to datacenter$/],
      [/a=1;raw/, 'status', /^200 v$/, /^500 The query has a semicolon/],
      [/<65,/, 'status', /^413 /, /^200 {"Results":\[\],"Errors":null}$/],
      [/<129,/, 'body', /\(129 > 64\)$/, (text) => text.replace('64', '128')],
      [/get-or-empty/, 'status', /^409 .*unknown KV verb/, /^200 .*"Key":"t\/none".*"Value":null/],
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
    reason: 'A member is no Consul agent: `agent/self` has only what clients read.',
    cases: [
      [
        /^GET agent\/self$/,
        'body',
        /^{"Config":{"Datacenter":"dc1","NodeName":"n1",/,
        /^{"Config":{"Datacenter":"dc1","NodeName":"n1",.*"Member":{.*"Addr":"127/,
      ],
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
