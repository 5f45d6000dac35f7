// The connections to other members, and who may have one.
import { Credentials } from '@lockstep/listener';
import type { MemberId, NetworkHandler } from '@lockstep/model';
import {
  encodeFrame,
  type Handshake,
  type Mesh,
  openMesh,
  type PeerMessage,
} from '@lockstep/transport';
import { PROTOCOL_WITH_HASHES } from './comparisons.ts';
import type { Directory } from './directory.ts';
import { NodeError, REPLACE, wrapped } from './errors.ts';
import { type Members, present } from './members.ts';
import type { Settings } from './options.ts';

// A refusal reaches the other side as text. These two are final, so that member stops.
const removed = (id: MemberId): string => `member ${id} was removed from the cluster`;
const replaced = (id: MemberId): string => `member ${id} has run with another directory`;

/** The error with which a member stops, if the table has no place for it. */
export function ownRefusal(members: Members, id: MemberId, uuid: string): NodeError | undefined {
  return finalError(refusalOf(members, { member: id, dataDirectory: uuid }) ?? '', id);
}

/** An unknown member is accepted: it may have been added meanwhile, and lead by now. */
function refusalOf(
  members: Members,
  { member, dataDirectory }: Pick<Handshake, 'member' | 'dataDirectory'>,
): string | undefined {
  const { isRemoved, directory = dataDirectory } = members.get(member) ?? {};
  if (isRemoved) return removed(member);
  return directory === dataDirectory ? undefined : replaced(member);
}

function finalError(text: string, id: MemberId): NodeError | undefined {
  if (text.includes(removed(id))) return new NodeError('REMOVED', removed(id));
  if (!text.includes(replaced(id))) return undefined;
  const advice = `if that directory is lost, ${REPLACE}`;
  return new NodeError('WRONG_DIRECTORY', `${replaced(id)}, and could vote twice; ${advice}`);
}

export function credentialsOf({ tls, log }: Settings): Credentials | undefined {
  if (tls === undefined) return undefined;
  const { certFile, keyFile, caFile: trustedCaFile } = tls;
  try {
    return new Credentials({ certFile, keyFile, trustedCaFile, member: {}, log });
  } catch (error) {
    throw wrapped('INVALID_ARGUMENT', 'tls', error);
  }
}

export class Peers {
  /** The latest reason for which a connection failed, for the message of a timeout. */
  problem: string | undefined;
  readonly #settings: Settings;
  readonly #members: Members;
  readonly #outbox = new Map<MemberId, PeerMessage[]>();
  /** The failure that was last logged for each peer, so that a retry does not repeat it. */
  readonly #failures = new Map<MemberId, string>();
  #mesh: Mesh | undefined;

  constructor(settings: Settings, members: Members) {
    this.#settings = settings;
    this.#members = members;
  }

  async open(
    { uuid, incarnation }: Directory,
    credentials: Credentials | undefined,
    handler: NetworkHandler,
    stop: (error: NodeError) => void,
  ): Promise<void> {
    const { listen, cluster, id, electionMs } = this.#settings;
    const options = { listen, cluster, member: id, incarnation, dataDirectory: uuid, credentials };
    const refused = (text: string): void => {
      const error = finalError(text, id);
      if (error !== undefined) stop(error);
      // The mesh's advice names flags of the lockstep command.
      else this.#warn(text.replace(/check --initial-cluster.*/, 'check peers and cluster'));
    };
    const traffic = {
      connectionFailed: (peer: MemberId, address: string, reason: string) => {
        const text = `cannot connect to member ${peer} at ${address}: ${reason}`;
        // Members start one after another, so a closed port is no cause for a warning.
        if (reason.includes('ECONNREFUSED')) this.problem = text;
        else if (this.#failures.get(peer) !== text) this.#warn(text);
        this.#failures.set(peer, text);
      },
      connected: (peer: MemberId) => {
        this.#failures.delete(peer);
        this.problem = undefined;
      },
      sent() {},
      received() {},
      roundTrip() {},
    };
    const levels = { oldest: 1, newest: PROTOCOL_WITH_HASHES };
    const verify = (theirs: Handshake) => refusalOf(this.#members, theirs);
    this.#mesh = await new Promise<Mesh>((resolve, reject) => {
      openMesh(
        { ...options, levels, dialPatienceMs: electionMs, verify, refused, traffic },
        (error, mesh) =>
          error ? reject(new NodeError('IO', `cannot listen: ${error.message}`)) : resolve(mesh),
      );
    });
    this.update();
    this.#mesh.start(handler);
  }

  #warn(text: string): void {
    this.problem = text;
    this.#settings.log(text);
  }

  get mesh(): Mesh | undefined {
    return this.#mesh;
  }

  update(): void {
    this.#mesh?.setPeers(present(this.#members));
  }

  post(to: MemberId, message: PeerMessage): void {
    const messages = this.#outbox.get(to);
    if (messages === undefined) this.#outbox.set(to, [message]);
    else messages.push(message);
  }

  /** Sends one frame to each member that has messages. */
  flush(lost: (to: MemberId) => void): void {
    if (this.#outbox.size === 0) return;
    for (const [to, messages] of this.#outbox) {
      if (!this.#mesh?.send(to, encodeFrame(messages))) lost(to);
    }
    this.#outbox.clear();
  }

  async close(): Promise<void> {
    const mesh = this.#mesh;
    this.#mesh = undefined;
    if (mesh !== undefined) await new Promise<void>((resolve) => mesh.close(resolve));
  }
}
