import type { Difference } from './differences.ts';

/** Consul's description of its agent's node, reduced to what a member knows of a client's machine. */
const withoutNode = (text: string): string =>
  text
    .replaceAll('"ID":"<id>","Node"', '"ID":"","Node"')
    .replaceAll(/,"[lw]an_ipv4":"127.0.0.1"/g, '')
    .replaceAll('"consul-network-segment":""', '');

export const SERVICE_DIFFERENCES: readonly Difference[] = [
  {
    reason: 'There are no nodes: a node has no ID or metadata, and no service `consul` is listed.',
    cases: [
      [/GET (catalog|health)\/service\//, 'body', /"ID":"<id>","Node"/, withoutNode],
      [/^GET catalog\/services$/, 'body', /"consul":/, (text) => text.replace('"consul":[],', '')],
    ],
  },
  {
    reason:
      'Services are not filtered or awaited by hash, and an unknown ID is 404, as in newer versions.',
    cases: [
      [/\?filter=/, 'status', /^200 /, /^400 The parameter filter is not supported/],
      [/^GET agent\/service\/w1$/, 'x-consul-contenthash', /^\w+$/, /^$/],
      [
        /^GET agent\/service\/w1$/,
        'body',
        /ContentHash/,
        (text) => text.replace(/,"ContentHash":"\w+"/, ''),
      ],
      [
        /pass\/unknown$/,
        'status',
        /^500 .* associated TTL$/,
        /^404 Unknown check ID .* associated TTL$/,
      ],
      [/"ServiceID":"unknown"/, 'status', /^500 /, (text) => text.replace('500', '404')],
    ],
  },
];
