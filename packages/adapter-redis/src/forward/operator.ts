// What an administrator can ask of forwarding.

import { printable } from '@lockstep/model';
import { caughtUp } from '@lockstep/replica';
import type { RespClient } from '../client/resp-client.ts';
import { FORWARDED_NAME, type Login } from '../import/source.ts';
import { forwardRefusal } from '../procedures/forwarding.ts';
import {
  type Address,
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
} from '../state/forwarding.ts';
import { ALREADY_FENCED, hasFence, survey } from './fence.ts';
import type { Forwarder } from './forwarder.ts';
import {
  attempt,
  Connector,
  causeOf,
  clientsAt,
  infoOf,
  isSentinel,
  OWN_NAME,
  within,
} from './old-server.ts';
import { ANONYMOUS } from './shared-login.ts';
import { ForwardingRefusal, takeStep } from './steps.ts';

const CHECK_MS_MAX = 10_000;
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
    (one) => !one.name?.startsWith(OWN_NAME) && !isSentinel(one) && !/[SMO]/.test(one.flags ?? ''),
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
  readonly forwarder: Forwarder;
  #listing: { since: number; login: Login; atMs: number; done: Promise<void> } | undefined;
  #listed: Pick<ForwardingView, 'clients' | 'problem'> = {};

  constructor(forwarder: Forwarder) {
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
    return { ...view, fenced, needsLogin: login.value === undefined, ...listed };
  }

  /** Asks the old server, unless it was asked within `ageMs`. Never rejects. */
  async listClients(ageMs: number): Promise<void> {
    const record = forwardingOf(this.forwarder.replica.state);
    if (record === undefined || !isActive(record)) return;
    const login = this.forwarder.login.value ?? ANONYMOUS;
    const [last, atMs] = [this.#listing, performance.now()];
    if (last?.since !== record.since) this.#listed = {};
    else if (last.login === login && atMs - last.atMs < ageMs) return last.done;
    const done = atMaster(this.forwarder.connector, login, LOOK_MS_MAX, clientsOf)
      .then(
        (clients) => (clients ? { clients } : { problem: 'it forbids CLIENT LIST' }),
        (error: Error) => ({ problem: error.message }),
      )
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

  /** Begins the cut-over, unless there are direct clients or risks that were not accepted. */
  async cutOver(
    address: Address,
    login: Login,
    plan: CutOverPlan,
    force: boolean,
  ): Promise<CutOverStart> {
    const { replica, login: shared } = this.forwarder;
    const number = await this.#restingAttempt(address);
    const { connector } = this.forwarder;
    const found = await atMaster(connector, login, CHECK_MS_MAX, async (client, signal) => {
      shared.set(login);
      const clients = await clientsOf(client);
      const open = (to: Address) => connector.open(to, login, signal);
      const { fenced } = accessOf(replica.state);
      const { risks } = await survey(connector, open, fenced, plan);
      return { clients, risks: clients ? risks : [...risks, UNLISTED] };
    });
    const isRisky = found.risks.length > 0 && !plan.acceptRisks;
    if (isRisky || (!force && (found.clients?.direct ?? 0) > 0)) return found;
    await takeStep(replica, { kind: 'begin', attempt: number, plan });
    return { ...found, attempt: number + 1 };
  }

  async stop(address: Address, login: Login, force: boolean): Promise<void> {
    const number = await this.#restingAttempt(address);
    if (!force) {
      const clients = await atMaster(this.forwarder.connector, login, CHECK_MS_MAX, clientsOf);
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

  async #forwardingTo(address: Address): Promise<Forwarding> {
    const { replica } = this.forwarder;
    await caughtUp(replica);
    const record = forwardingOf(replica.state);
    if (record === undefined || !isActive(record)) {
      const isDone = record?.phase === 'switched';
      throw new ForwardingRefusal(
        isDone ? 'the cut-over is already done' : 'the cluster does not forward; use --forward',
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

const UNLISTED = 'The old server forbids CLIENT LIST, so its direct clients are unknown.';
const NEEDS_LOGINS =
  "the old server requires a login, but Lockstep's Redis port has none, and clients must be able " +
  'to log in at both; first give Lockstep the same password (--redis-password-file) or users ' +
  '(ACL SETUSER)';
