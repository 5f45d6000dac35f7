// What an administrator can ask of forwarding.

import { printable } from '@lockstep/model';
import { caughtUp } from '@lockstep/replica';
import type { RespClient } from '../../client/resp-client.ts';
import { ALREADY_DONE, forwardRefusal } from '../../procedures/forwarding.ts';
import {
  type Address,
  accessKeyspace,
  accessOf,
  addressText,
  type ConnectionSecrets,
  type CutOverPlan,
  type CutOverResult,
  type Forwarding,
  forwardingOf,
  isActive,
  isSameAddress,
  type OldServer,
  type Used,
  unknownScripts,
} from '../../state/forwarding.ts';
import { FORWARDED_NAME, type Login } from '../import/source.ts';
import { ALREADY_FENCED, hasFence } from './fence.ts';
import { lossesAt } from './losses.ts';
import {
  attempt,
  Connector,
  causeOf,
  clientsAt,
  infoOf,
  isOwn,
  isSentinel,
  within,
} from './old-server.ts';
import type { RedisProxy } from './proxy.ts';
import { type Rehearsal, rehearse } from './rehearsal.ts';
import { ANONYMOUS } from './shared-login.ts';
import { ForwardingRefusal, takeStep } from './steps.ts';
import { survey } from './survey.ts';

const CHECK_MS_MAX = 10_000;
/** A rehearsal may take this much longer than the cut-over. */
const REHEARSAL_EXTRA_MS = 5000;
const LOOK_MS_MAX = 2000;
const LISTED_MAX = 20;
const NAME_LENGTH_MAX = 60;

/** The connections of the old server. */
export interface OldClients {
  readonly forwarded: number;
  readonly direct: number;
  /** The first of the direct ones, each as its address and name. */
  readonly listed: readonly string[];
}

/** It has no secrets. */
export interface ForwardingView {
  readonly phase: Forwarding['phase'] | 'off';
  readonly address?: string;
  /** The master's name, if the address is a Sentinel's. */
  readonly sentinel?: string | undefined;
  /** Of the last cut-over. */
  readonly result?: CutOverResult | undefined;
  /** Servers that refuse writes although their cut-over was undone. */
  readonly fenced?: readonly string[];
  /** This member lacks the administrator's login at the old server. */
  readonly needsLogin?: boolean;
  readonly clients?: OldClients | undefined;
  /** Why `clients` is missing. */
  readonly problem?: string;
  /** Why forwarded clients fail or may see outdated locks, and the way out. */
  readonly outage?: { readonly cause: string; readonly remedy: string } | undefined;
}

/** What a cut-over would do. */
export interface CutOverReport extends Rehearsal {
  readonly clients: OldClients | undefined;
  /** The servers that would refuse writes, replicas first. */
  readonly fenced: readonly string[];
  /** The digests of scripts that clients would have to load again. */
  readonly scripts: readonly Used[];
  readonly timeoutMs: number;
}

/** `attempt` is given if the cut-over has begun. Otherwise the rest says why it has not. */
export interface CutOverStart {
  readonly attempt?: number;
  readonly risks: readonly string[];
  readonly clients: OldClients | undefined;
}

async function clientsOf(client: RespClient): Promise<OldClients | undefined> {
  const all = await clientsAt(client);
  if (all === undefined) return undefined;
  // The flags are those of a replica, a master and a monitor.
  const direct = all.filter(
    (one) => !isOwn(one) && !isSentinel(one) && !/[SMO]/.test(one.flags ?? ''),
  );
  const listed = direct.slice(0, LISTED_MAX).map(({ addr = '', name, 'lib-name': library }) => {
    const label = (name || library)?.slice(0, NAME_LENGTH_MAX);
    return printable(label ? `${addr} (${label})` : addr);
  });
  const forwarded = all.filter(({ name }) => name === FORWARDED_NAME).length;
  return { forwarded, direct: direct.length, listed };
}

/** Runs `work` on a connection to the master. Every failure becomes a refusal. */
async function atMaster<T>(
  connector: Connector,
  login: Login,
  ms: number,
  work: (client: RespClient, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  try {
    return await within(ms, async (signal) =>
      work(await connector.open(await connector.master(), login, signal), signal),
    );
  } catch (error) {
    if (error instanceof ForwardingRefusal) throw error;
    throw new ForwardingRefusal(`${addressText(connector.server)}: ${causeOf(error)}`);
  }
}

async function unfitBecause(client: RespClient): Promise<string | undefined> {
  const info = await infoOf(client);
  if (info.server_name === 'lockstep') return 'is a Lockstep member; name the old Redis';
  if ((info.redis_mode ?? info.server_mode) === 'sentinel') {
    return "is a Sentinel; add --source-sentinel with its master's name";
  }
  if (
    info.cluster_enabled === '1' ||
    typeof (await attempt(client, 'CLUSTER', 'INFO')) === 'string'
  ) {
    return (
      'is a node of a Redis Cluster: its clients are redirected past Lockstep, and its keys ' +
      'move between nodes; stop the clients and import each master instead'
    );
  }
  if (info.role === 'slave') return `is a replica of ${info.master_host}; name the master`;
  return undefined;
}

export class ForwardingOperator {
  readonly forwarder: RedisProxy;
  #listing: { since: number; login: Login; atMs: number; done: Promise<void> } | undefined;
  #listed: Pick<ForwardingView, 'clients' | 'problem' | 'outage'> = {};
  #waiting: { asked: string; risks: readonly string[] } | undefined;

  constructor(forwarder: RedisProxy) {
    this.forwarder = forwarder;
  }

  /** From this member's state, with the clients that `listClients` last found. */
  get view(): ForwardingView {
    const { replica, login } = this.forwarder;
    const record = forwardingOf(replica.state);
    if (record === undefined) return { phase: 'off' };
    const { phase, server, result, since } = record;
    const view = { phase, address: addressText(server), sentinel: server.sentinel?.master, result };
    if (!isActive(record)) return view;
    const fenced = phase === 'forwarding' ? accessOf(replica.state).fenced.map(addressText) : [];
    const listed = this.#listing?.since === since ? this.#listed : {};
    const isRestored = replica.state.size(accessKeyspace) === 0;
    const outage = isRestored ? restoredOutage(listed.outage) : listed.outage;
    return { ...view, fenced, needsLogin: login.value === undefined, ...listed, outage };
  }

  /** Asks the old server, unless it was asked within `ageMs`. Never rejects. */
  async listClients(ageMs: number): Promise<void> {
    const record = forwardingOf(this.forwarder.replica.state);
    if (record === undefined || !isActive(record)) return;
    const login = this.forwarder.login.value ?? ANONYMOUS;
    const [last, atMs] = [this.#listing, performance.now()];
    if (last?.since !== record.since) this.#listed = {};
    else if (last.login === login && atMs - last.atMs < ageMs) return last.done;
    const { replica, connector } = this.forwarder;
    const isResting = record.phase === 'forwarding' && accessOf(replica.state).fenced.length === 0;
    const done = atMaster(connector, login, LOOK_MS_MAX, async (client) => {
      const [clients, isFenced] = await Promise.all([clientsOf(client), hasFence(client)]);
      const listed = clients ? { clients } : { problem: 'it forbids CLIENT LIST' };
      if (!isFenced || !isResting) return listed;
      // The fence may belong to a cut-over that this member has not applied yet.
      const isCurrent = await caughtUp(replica).then(
        () => true,
        () => false,
      );
      const isEarlier = isCurrent && forwardingOf(replica.state)?.attempt === record.attempt;
      return isEarlier ? { ...listed, outage: FENCED } : listed;
    })
      .catch((error: Error) => ({ problem: error.message, ...(isDown(error) && { outage: DOWN }) }))
      .then((listed) => {
        this.#listed = listed;
      });
    this.#listing = { since: record.since, login, atMs, done };
    return done;
  }

  /** Gives the members the login again, after all of them have restarted. */
  async logIn(address: Address, login: Login): Promise<void> {
    await this.#forwardingTo(address);
    await atMaster(this.forwarder.connector, login, CHECK_MS_MAX, async () => undefined);
    this.forwarder.login.set(login);
  }

  /** Starts to forward, or renews the credentials. `hasLogins`: Lockstep's Redis port has some. */
  async forward(
    given: OldServer,
    secrets: ConnectionSecrets,
    login: Login,
    hasLogins: boolean,
  ): Promise<void> {
    const { replica } = this.forwarder;
    await caughtUp(replica);
    const refusal = forwardRefusal(replica.state, given);
    if (refusal !== undefined) throw new ForwardingRefusal(refusal);
    const connector = new Connector(given, secrets);
    const isNew = !this.forwarder.isActive;
    await atMaster(connector, login, CHECK_MS_MAX, async (client, signal) => {
      const unfit =
        (await unfitBecause(client)) ?? (isNew && (await hasFence(client)) && ALREADY_FENCED);
      if (unfit) throw new ForwardingRefusal(`${addressText(given)} ${unfit}`);
      if (hasLogins || !isNew) return;
      await connector.open(await connector.master(), ANONYMOUS, signal).catch(() => {
        throw new ForwardingRefusal(NEEDS_LOGINS);
      });
    });
    const others = await connector.known('SENTINELS');
    const sentinel = given.sentinel && { ...given.sentinel, others };
    const server = { ...given, sentinel, hasLogin: login.user + login.password !== '' };
    await takeStep(replica, { kind: 'forward', server, secrets });
    this.forwarder.login.set(login);
  }

  /** Changes nothing, here or at the old server. */
  async dryRun(address: Address, login: Login, plan: CutOverPlan): Promise<CutOverReport> {
    await this.#restingAttempt(address);
    const { replica, connector } = this.forwarder;
    if (replica.state.size(accessKeyspace) === 0) {
      const { cause, remedy } = this.view.outage!;
      throw new ForwardingRefusal(`${cause} ${remedy}`);
    }
    const clients = await this.#clients(login);
    const { timeoutMs } = plan;
    const rehearsalMs = timeoutMs + REHEARSAL_EXTRA_MS;
    return atMaster(connector, login, CHECK_MS_MAX + rehearsalMs, async (client, signal) => {
      const startMs = performance.now();
      const open = (to: Address) => connector.open(to, login, signal);
      const found = await survey(connector, open, accessOf(replica.state).fenced, plan);
      const losses = await lossesAt(replica.state, found.master);
      const checkMs = performance.now() - startMs;
      const keys = await rehearse(replica.state, client, plan, rehearsalMs);
      return {
        ...keys,
        risks: [...found.risks, ...(clients ? [] : [UNLISTED]), ...keys.risks, ...losses.risks],
        clients,
        fenced: found.servers.map(addressText),
        scripts: unknownScripts(replica.state, forwardingOf(replica.state)!),
        waitMs: Math.ceil(checkMs + keys.waitMs),
        timeoutMs,
      };
    });
  }

  /** Begins the cut-over, unless there are direct clients or risks that were not accepted. */
  async cutOver(
    address: Address,
    login: Login,
    plan: CutOverPlan,
    force: boolean,
  ): Promise<CutOverStart> {
    const { replica, login: shared } = this.forwarder;
    const number = await this.#restingAttempt(address);
    const clients = await this.#clients(login);
    shared.set(login);
    // The command asks every second while it waits, which must not read all keys each time.
    const asked = JSON.stringify([number, plan]);
    if (!force && (clients?.direct ?? 0) > 0 && this.#waiting?.asked === asked) {
      return { clients, risks: this.#waiting.risks };
    }
    const found = await this.dryRun(address, login, plan);
    if (found.obstacles.length > 0) throw new ForwardingRefusal(found.obstacles.join('; '));
    const isRisky = found.risks.length > 0 && !plan.acceptRisks;
    this.#waiting = isRisky ? undefined : { asked, risks: found.risks };
    if (isRisky || (!force && (found.clients?.direct ?? 0) > 0)) return found;
    await takeStep(replica, { kind: 'begin', attempt: number, plan });
    return { ...found, attempt: number + 1 };
  }

  async stop(address: Address, login: Login, force: boolean): Promise<void> {
    const number = await this.#restingAttempt(address);
    if (!force) {
      const clients = await this.#clients(login);
      const [fenced] = this.view.fenced ?? [];
      if (fenced !== undefined) {
        throw new ForwardingRefusal(`${fenced} still refuses writes; wait, or pass --force`);
      }
      if (clients?.forwarded !== 0) {
        throw new ForwardingRefusal(
          `${clients?.forwarded ?? 'some'} forwarded connections would no longer see the locks ` +
            'of the old server; point their programs back at it, or pass --force',
        );
      }
    }
    await takeStep(this.forwarder.replica, { kind: 'stop', attempt: number });
  }

  #clients(login: Login): Promise<OldClients | undefined> {
    return atMaster(this.forwarder.connector, login, CHECK_MS_MAX, clientsOf).catch(
      (error: Error) => {
        if (!isDown(error)) throw error;
        throw new ForwardingRefusal(`${error.message}. ${DOWN.cause} ${DOWN.remedy}`);
      },
    );
  }

  async #forwardingTo(address: Address): Promise<Forwarding> {
    const { replica } = this.forwarder;
    await caughtUp(replica);
    const record = forwardingOf(replica.state);
    if (record === undefined || !isActive(record)) {
      const isDone = record?.phase === 'switched';
      throw new ForwardingRefusal(
        isDone ? ALREADY_DONE : 'the cluster does not forward; use --forward',
      );
    }
    if (!isSameAddress(record.server, address)) {
      throw new ForwardingRefusal(`the cluster forwards to ${addressText(record.server)}`);
    }
    return record;
  }

  async #restingAttempt(address: Address): Promise<number> {
    const record = await this.#forwardingTo(address);
    if (record.phase === 'forwarding') return record.attempt;
    throw new ForwardingRefusal('a cut-over is under way; see `lockstep status`');
  }
}

/** Clients log in by themselves, so a refused login of the administrator does not affect them. */
const isDown = ({ message }: Error): boolean =>
  message.startsWith('no Sentinel') || !/NOAUTH|WRONGPASS|ERR .*password/.test(message);

const GIVE_UP =
  'run `lockstep import redis ADDRESS --stop-forwarding --force` with the address of the old ' +
  'server, and Lockstep starts with no keys.';
const DOWN = {
  cause: 'The old server cannot be reached, so every Redis client of Lockstep fails.',
  remedy: `Bring it back. If it is lost for good, wait for the longest lease. Then ${GIVE_UP}`,
};
const FENCED = {
  cause: 'The old server is fenced, so every Redis write fails with NOREPLICAS.',
  remedy: `It ${ALREADY_FENCED}, and repeat --forward and --cut-over. Or ${GIVE_UP}`,
};

function restoredOutage(found: ForwardingView['outage']): ForwardingView['outage'] {
  const effect = found?.cause ?? "If one followed, the old server's locks are outdated.";
  const remedy =
    'If no cut-over followed, repeat --forward with all its flags. Otherwise stop the users of ' +
    `the locks and wait for the longest lease. Then ${GIVE_UP}`;
  return {
    cause: `The cluster was restored to a time before any cut-over. ${effect}`,
    remedy: found === FENCED ? found.remedy : remedy,
  };
}

const UNLISTED = 'The old server forbids CLIENT LIST, so its direct clients are unknown.';
const NEEDS_LOGINS =
  "the old server requires a login, but Lockstep's Redis port has none, and clients must be able " +
  'to log in at both; first give Lockstep the same password (--redis-password-file) or users ' +
  '(ACL SETUSER)';
