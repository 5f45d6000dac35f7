// Makes the old server and its replicas refuse writes, and undoes that.
import { caughtUp, type Replica } from '@lockstep/replica';
import type { RespClient } from '../client/resp-client.ts';
import type { Login } from '../import/source.ts';
import { SUPERSEDED } from '../procedures/forwarding.ts';
import {
  type Address,
  addressText,
  type CutOverPlan,
  type FencedServer,
  forwardingOf,
  isSameAddress,
} from '../state/forwarding.ts';
import {
  attempt,
  type Connector,
  causeOf,
  clientsAt,
  type Fields,
  fieldsOf,
  infoOf,
  isSentinel,
  OWN_NAME,
} from './old-server.ts';
import { ForwardingRefusal } from './steps.ts';

const REPLICAS = 'min-replicas-to-write';
/** No server has that many replicas. A lag of 0 would turn the check off. */
const FENCE = { 'replica-read-only': 'yes', 'min-replicas-max-lag': '10', [REPLICAS]: '1000000' };
/** Before this version, scripts ignore `min-replicas-to-write`. */
const VERSION_MIN = 7;
const SERVERS_MAX = 32;
/** The share of the timeout within which a replica must answer. */
const REPLICA_SHARE = 1 / 5;

export type Open = (address: Address) => Promise<RespClient>;

export interface Surveyed extends Address {
  readonly client: RespClient;
  readonly isMaster: boolean;
  /** Undefined if the server cannot be fenced. */
  readonly former: FencedServer['former'] | undefined;
  readonly canRewrite: boolean;
}

export interface Survey {
  readonly master: Surveyed;
  /** The servers that can be fenced, replicas first. */
  readonly servers: readonly (Surveyed & FencedServer)[];
  /** What cannot be guaranteed. */
  readonly risks: readonly string[];
}

/**
 * Opens the connections over which one attempt may change settings. Once a connection is open, no
 * command of an earlier attempt can reach that server any more. The order of the steps matters.
 */
export function openerOf(
  replica: Replica,
  connector: Connector,
  login: Login,
  number: number,
  signal: AbortSignal,
): Open {
  const prefix = `${OWN_NAME}cut-over:${replica.state.clusterId.toString(16)}:`;
  return async (address) => {
    const client = await connector.open(address, login, signal, prefix + number);
    await caughtUp(replica);
    if (forwardingOf(replica.state)?.attempt !== number) throw new ForwardingRefusal(SUPERSEDED);
    for (const { name = '', id = '' } of (await clientsAt(client)) ?? []) {
      const isEarlier = name.startsWith(prefix) && Number(name.slice(prefix.length)) < number;
      if (isEarlier) await attempt(client, 'CLIENT', 'KILL', 'ID', id);
    }
    return client;
  };
}

async function settingsOf(client: RespClient): Promise<Fields> {
  const replies = Object.keys(FENCE).map((name) => attempt(client, 'CONFIG', 'GET', name));
  return Object.assign({}, ...(await Promise.all(replies)).map(fieldsOf));
}

export const hasFence = async (client: RespClient): Promise<boolean> =>
  (await settingsOf(client))[REPLICAS] === FENCE[REPLICAS];

/** Sets nothing: even the present value, if it arrived late, could lift a fence. */
async function maySet(client: RespClient): Promise<boolean> {
  const reply = await attempt(client, 'CONFIG', 'SET', REPLICAS, 'x');
  return /parsed into an integer|Invalid argument/.test(String(reply));
}

async function mayKill(client: RespClient, clients: Fields[] | undefined): Promise<boolean> {
  const [name, killed] = await Promise.all([
    attempt(client, 'CLIENT', 'GETNAME'),
    attempt(client, 'CLIENT', 'KILL', 'ID', String(Number.MAX_SAFE_INTEGER)),
  ]);
  return killed === 0 && clients?.some((one) => one.name === name) === true;
}

function replicasIn(info: Fields): Address[] {
  return Object.entries(info).flatMap(([name, text = '']) => {
    const [, host, port] = /^ip=([^,]+),port=(\d+)/.exec(text) ?? [];
    return /^slave\d+$/.test(name) && host ? [{ host, port: Number(port) }] : [];
  });
}

/** Checks each server without changing a setting. `fenced` are those that an undo has missed. */
export async function survey(
  connector: Connector,
  open: Open,
  fenced: readonly FencedServer[],
  { keepWritable, timeoutMs }: CutOverPlan,
): Promise<Survey> {
  const addresses = [await connector.master()];
  const client = await open(addresses[0]!);
  const risks: string[] = [];
  if (keepWritable) {
    risks.push('The old server stays writable, so a client that still uses it can take any lock.');
    // The switch ends all further tries of the undo.
    for (const one of fenced) {
      const text = `${addressText(one)} still refuses writes since a cut-over that was undone`;
      if (isSameAddress(one, addresses[0]!)) throw new ForwardingRefusal(`${text}; try again soon`);
      risks.push(`${text}; run CONFIG SET ${REPLICAS} ${one.former[REPLICAS]} there.`);
    }
    const master = { ...addresses[0]!, client, isMaster: true, canRewrite: false };
    return { master: { ...master, former: undefined }, servers: [], risks };
  }
  const add = (found: readonly Address[]): void => {
    for (const one of found) if (!addresses.some((a) => isSameAddress(a, one))) addresses.push(one);
    if (addresses.length > SERVERS_MAX) throw new ForwardingRefusal('it has too many replicas');
  };
  const inspect = async (address: Address, client: RespClient): Promise<Surveyed> => {
    const risk = (text: string) => risks.push(`${addressText(address)} ${text}.`);
    const [info, clients, settings] = await Promise.all([
      infoOf(client),
      clientsAt(client),
      settingsOf(client),
    ]);
    const isMaster = address === addresses[0];
    const surveyed = { ...address, client, isMaster, former: undefined, canRewrite: false };
    add(replicasIn(info));
    if (!Object.keys(FENCE).every((name) => name in settings) || !(await maySet(client))) {
      risk('forbids CONFIG, so it stays writable: a client that still uses it can take any lock');
      return surveyed;
    }
    const former = fenced.find((one) => isSameAddress(one, address))?.former ?? settings;
    if (former[REPLICAS] === FENCE[REPLICAS]) {
      throw new ForwardingRefusal(`${addressText(address)} ${ALREADY_FENCED}`);
    }
    if (info.role === undefined) risk('forbids INFO, so its version and replicas are unknown');
    else if (!(Number.parseInt(info.redis_version ?? '', 10) >= VERSION_MIN)) {
      risk('is older than Redis 7.0, so scripts can still write to it');
    }
    if (!(await mayKill(client, clients))) {
      risk('forbids CLIENT commands, so a delayed undo of an earlier attempt can make it writable');
    }
    if (isMaster && connector.server.sentinel === undefined && clients?.some(isSentinel)) {
      risk('has Sentinels, which may promote a replica that is down now; use --source-sentinel');
    }
    const canRewrite = (await attempt(client, 'CONFIG', 'REWRITE')) === 'OK';
    if (!canRewrite) risk('cannot rewrite a configuration file, so a restart makes it writable');
    return { ...surveyed, former: former as FencedServer['former'], canRewrite };
  };
  // Until a failover has ended, Sentinel lists the former master only here.
  add(await connector.known('MASTER'));
  add(await connector.known('REPLICAS'));
  const master = await inspect(addresses[0]!, client);
  const all = [master];
  for (let at = 1; at < addresses.length; at++) {
    const address = addresses[at]!;
    const opened = await openReplica(open, address, REPLICA_SHARE * timeoutMs);
    if (typeof opened !== 'string') all.unshift(await inspect(address, opened));
    else risks.push(`A replica cannot be reached, and is writable after a failover (${opened}).`);
  }
  const servers = all.filter((one): one is Surveyed & FencedServer => one.former !== undefined);
  return { master, servers, risks };
}

export const ALREADY_FENCED =
  'refuses writes since an earlier cut-over; if no Lockstep cluster serves its locks, ' +
  `run CONFIG SET ${REPLICAS} 0 there`;

/** Returns the cause of a failure. A replica that is down must not use up the cut-over's time. */
function openReplica(open: Open, address: Address, ms: number): Promise<RespClient | string> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms, `${addressText(address)}: no answer`);
    void open(address)
      .then(resolve, (error: unknown) => resolve(causeOf(error)))
      .finally(() => clearTimeout(timer));
  });
}

async function configure(client: RespClient, settings: FencedServer['former']): Promise<void> {
  await Promise.all(Object.entries(settings).map((pair) => client.call('CONFIG', 'SET', ...pair)));
}

export async function fence(found: Survey): Promise<void> {
  for (const { client, canRewrite } of found.servers) {
    await configure(client, FENCE);
    if (canRewrite) await client.call('CONFIG', 'REWRITE');
  }
  await confirmFence(found);
}

/** Throws if a server has restarted, changed its role or lost its fence since the survey. */
export async function confirmFence({ master, servers }: Survey): Promise<void> {
  const confirm = async (server: Surveyed): Promise<void> => {
    const { client, isMaster, former } = server;
    const [{ role }, isFenced] = await Promise.all([infoOf(client), hasFence(client)]);
    if (role !== undefined && (role === 'master') !== isMaster) {
      throw new ForwardingRefusal(`${addressText(server)} has changed its role in a failover`);
    }
    if (former !== undefined && !isFenced) {
      throw new ForwardingRefusal(`${addressText(server)} has not kept ${REPLICAS}`);
    }
  };
  await Promise.all([...new Set([master, ...servers])].map(confirm));
}

export async function unfence(open: Open, server: FencedServer): Promise<void> {
  const client = await open(server);
  await configure(client, server.former);
  // It fails where the fence was not written either.
  await attempt(client, 'CONFIG', 'REWRITE');
}
