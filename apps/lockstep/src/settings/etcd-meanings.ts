// The settings of etcd whose meaning depends on other settings.
import { existsSync } from 'node:fs';
import { LockstepError } from '@lockstep/model';
import { movedDirectoryIn } from './etcd-directory.ts';
import { DISCOVERY_SERVICE_NAMES, RETIRED_KEYS } from './etcd-flags.ts';
import {
  addressesOf,
  checkValue,
  formatAddress,
  isWildcard,
  parseAddress,
  parseCluster,
  parseList,
  preferredAddress,
} from './option-value.ts';
import type { OptionName } from './options.ts';

/** Settings while they are being resolved. */
export interface Draft {
  readonly settings: Record<OptionName, string>;
  readonly origins: Map<string, string>;
  /** The text and origin of a setting, from the source that takes precedence. */
  find(name: string): readonly [text: string, origin: string] | undefined;
  say(text: string): void;
}

const CREATE = 'create certificates, for example with `lockstep init NAME=HOST`';

/** Requests for security that another option fulfils. Without that option they are refused. */
const SUPERSEDED: readonly (readonly [name: string, by: OptionName, remedy: string])[] = [
  ['auto-tls', 'cert-file', CREATE],
  ['peer-auto-tls', 'peer-cert-file', CREATE],
  [RETIRED_KEYS[0], 'trusted-ca-file', 'rename the key to trusted-ca-file'],
  [RETIRED_KEYS[1], 'peer-trusted-ca-file', 'rename the key to trusted-ca-file'],
];

/** The names that `applyEtcdMeanings` reads, although they are not options. */
export const DEPENDENT_NAMES: readonly string[] = [
  ...SUPERSEDED.map(([name]) => name),
  'listen-client-http-urls',
  ...DISCOVERY_SERVICE_NAMES,
];

/** Changes the draft. Throws INVALID_OPTION. */
export function applyEtcdMeanings(draft: Draft): void {
  for (const [name, by, remedy] of SUPERSEDED) {
    const [text, origin] = draft.find(name) ?? [];
    if (!text || origin === undefined) continue;
    if (draft.settings[by] === '') throw new LockstepError('INVALID_OPTION', origin, text, remedy);
    draft.say(`${origin} has no effect: ${draft.origins.get(by)} is set too`);
  }
  for (const name of DISCOVERY_SERVICE_NAMES) {
    const [, origin] = draft.find(name) ?? [];
    if (origin !== undefined) draft.origins.set(name, origin);
  }
  addHttpUrls(draft);
  for (const option of URL_LISTS) dropRepeatedUrls(draft, option);
  applyDefaultName(draft);
  enterMovedDirectory(draft);
  keepOnePeerUrl(draft);
}

/** Each etcd port serves both gRPC and HTTP here, so one for HTTP must not admit more clients. */
function addHttpUrls({ settings, origins, find }: Draft): void {
  const [text, origin] = find('listen-client-http-urls') ?? [];
  if (text === undefined || origin === undefined) return;
  const urls = parseList(checkValue(origin, { kind: 'address', several: true }, text));
  const clients = addressesOf(settings['listen-etcd']);
  const isTls = (url: string): boolean =>
    url.includes('://') ? url.startsWith('https://') : settings['cert-file'] !== '';
  for (const url of urls) {
    const { host } = parseAddress(url)!;
    const isAsOpen = (client: string): boolean =>
      (isWildcard(client) || parseAddress(client)?.host === host) && (isTls(url) || !isTls(client));
    if (clients.some(isAsOpen)) continue;
    const why =
      'this port would serve gRPC too, to clients that listen-client-urls keeps out; ' +
      'move the URL there, or use listen-metrics-urls for /health and /metrics';
    throw new LockstepError('INVALID_OPTION', origin, `'${url}'`, why);
  }
  settings['listen-etcd'] = [...clients, ...urls].join(',');
  if (!origins.has('listen-etcd')) origins.set('listen-etcd', origin);
}

const URL_LISTS = ['listen-etcd', 'listen-metrics', 'listen-peer', 'advertise-peer'] as const;

/** A template's "this host, and loopback" gives one URL twice if this host is loopback. */
function dropRepeatedUrls({ settings, origins }: Draft, option: OptionName): void {
  const certificate = settings[option.endsWith('peer') ? 'peer-cert-file' : 'cert-file'];
  const isTls = (url: string): boolean =>
    url.includes('://') ? url.startsWith('https://') : certificate !== '';
  const kept = new Map<string, string>();
  for (const [at, url] of parseList(settings[option]).entries()) {
    const address = parseAddress(url);
    // Each listener at port 0 gets a port of its own.
    const place = address?.port === 0 ? `${at}` : address ? formatAddress(address) : url;
    const earlier = kept.get(place);
    if (earlier === undefined) kept.set(place, url);
    else if (isTls(earlier) === isTls(url)) continue;
    else if (option.endsWith('peer')) kept.set(url, url);
    else {
      const why = `${place} is given with and without TLS; give each its own port`;
      throw new LockstepError('INVALID_OPTION', origins.get(option) ?? option, `'${url}'`, why);
    }
  }
  settings[option] = [...kept.values()].join(',');
}

const DEFAULT_NAME = 'default';

function applyDefaultName({ settings, origins }: Draft): void {
  const list = settings['initial-cluster'];
  const members = parseCluster(list);
  if (!members?.has(DEFAULT_NAME) || members.has(settings.name)) return;
  if (!origins.has('name')) settings.name = DEFAULT_NAME;
  // etcd takes its default list for no list, also where a file spells it out.
  else if (list === `${DEFAULT_NAME}=http://localhost:2380`) settings['initial-cluster'] = '';
}

function enterMovedDirectory({ settings, origins }: Draft): void {
  const name = origins.has('name') ? settings.name : DEFAULT_NAME;
  const isDefault = !origins.has('data-dir') && !existsSync(settings['data-dir']);
  const moved = movedDirectoryIn(isDefault ? `${name}.etcd` : settings['data-dir']);
  if (moved !== undefined) Object.assign(settings, { name, 'data-dir': moved });
}

/** A member may listen at several peer addresses, but the cluster records one. */
function keepOnePeerUrl({ settings, origins, say }: Draft): void {
  const choose = (option: OptionName, urls: readonly string[], whose: string): string => {
    const url = preferredAddress(urls);
    if (urls.length > 1) say(`${origins.get(option)}: ${whose} is reached only at ${url}.`);
    return url;
  };
  const advertised = parseList(settings['advertise-peer']);
  settings['advertise-peer'] = choose('advertise-peer', advertised, 'this member');
  const entries = parseList(settings['initial-cluster']).map((entry) => entry.split(/\s*=\s*/));
  const names = new Set(entries.map(([name]) => name!));
  if (names.size === entries.length) return;
  const urlsOf = (name: string): string[] =>
    entries.filter(([other]) => other === name).map(([, url]) => url!);
  // As in etcd. Machines that share a name by mistake would each take themselves for that member.
  const own = urlsOf(settings.name);
  if (own.length > 1 && !own.every((url) => advertised.includes(url))) {
    const why =
      `${settings.name} is listed more than once; give each member its own name, ` +
      'or list all URLs of this one in initial-advertise-peer-urls';
    const [origin, list] = [origins.get('initial-cluster')!, settings['initial-cluster']];
    throw new LockstepError('INVALID_OPTION', origin, `'${list}'`, why);
  }
  settings['initial-cluster'] = [...names]
    .map((name) => `${name}=${choose('initial-cluster', urlsOf(name), name)}`)
    .join(',');
}
