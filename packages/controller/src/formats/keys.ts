// The keys of jobs and groups. docs/internals/controller.md describes their values.
import { type ByteString, fromByteString, utf8Text } from '@lockstep/model';

export type Kind = 'job' | 'group';

/** `NAME.job/` or `NAME.group/`. All keys of a job or group begin with it. */
export type Folder = ByteString;

export const folderOf = (kind: Kind, name: ByteString): Folder => `${name}.${kind}/`;
export const kindOf = (folder: Folder): Kind => (folder.endsWith('.job/') ? 'job' : 'group');
export const nameOf = (folder: Folder): ByteString => folder.slice(0, folder.lastIndexOf('.'));

/** What follows the folder. A name that ends in a slash is followed by an id or a number. */
export const PART = {
  offers: 'instances/',
  record: 'record',
  report: 'report',
  control: 'control',
  history: 'history/',
  /** The queue of the lock under which the libraries of 0.11.0 run a job. It has the orders too. */
  queue: 'run/',
  jobOrders: 'run/to-',
  plan: 'plan',
  standings: 'standings',
  groupOrders: 'to-',
  reports: 'reports/',
} as const;

const OWN_KEY = new RegExp(
  '(\\.job/)(?:record|report|control|history/\\d+|run/[^/]+|instances/[^/]+(?:/[^/]+)?)$|' +
    '(\\.group/)(?:plan|standings|to-[^/]+|reports/[^/]+|instances/[^/]+(?:/[^/]+)?)$',
);
const OFFER_KEY = /\.(?:job|group)\/instances\/[^/]+(?:\/[^/]+)?$/;

/** Undefined if the key belongs to no job or group. */
export function folderOfKey(key: ByteString): Folder | undefined {
  const match = key.includes('.') ? OWN_KEY.exec(key) : null;
  if (match === null || match.index === 0) return undefined;
  return key.slice(0, match.index) + (match[1] ?? match[2]);
}

export const isOfferKey = (key: ByteString): boolean => key.includes('.') && OFFER_KEY.test(key);

/** The id in the key of an offer, a report or an order, whose part is `prefix`. */
export const idAfter = (prefix: ByteString, key: ByteString): string =>
  key.slice(prefix.length).split('/', 1)[0]!;

const PARTITIONS = '.partition/';

export const partitionsPrefix = (name: ByteString): ByteString => name + PARTITIONS;

/** The group and the partition, if the key is in the queue of a partition's lock. */
export function partitionOfKey(key: ByteString): readonly [Folder, number] | undefined {
  const at = key.lastIndexOf(PARTITIONS);
  const match = at > 0 && /^(0|[1-9]\d*)\/[^/]+$/.exec(key.slice(at + PARTITIONS.length));
  return match ? [folderOf('group', key.slice(0, at)), Number(match[1])] : undefined;
}

const DRAINED = '~drained/';

/** While this key exists, `who` gets no work from the jobs and groups with that prefix. */
export const drainKey = (prefix: ByteString, who: ByteString): ByteString => prefix + DRAINED + who;

export interface Drain {
  readonly prefix: ByteString;
  readonly who: string;
}

export function drainOf(key: ByteString): Drain | undefined {
  const at = key.indexOf(DRAINED);
  if (at < 0) return undefined;
  const who = utf8Text(fromByteString(key.slice(at + DRAINED.length)));
  return { prefix: key.slice(0, at), who };
}

/** `web-1` drains the owners `web-1` and `web-1:412`, and the instance that is named so. */
export const isDrainedBy = (
  { prefix, who }: Drain,
  folder: Folder,
  { owner, instance }: { readonly owner: string; readonly instance?: string | undefined },
): boolean =>
  folder.startsWith(prefix) && (owner === who || owner.startsWith(`${who}:`) || instance === who);
