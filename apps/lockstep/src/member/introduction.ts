import type { Credentials } from '@lockstep/listener';
import type { MemberId } from '@lockstep/model';
import type { MemberReplica } from '@lockstep/replica';
import { lookupPeer } from '@lockstep/transport';
import { withDeadline } from '../client/deadline.ts';
import { askHttp } from '../client/http-client.ts';

/** What a member tells whoever asks at its peer listener, before any link: `GET /members`. */
export interface ClusterDescription {
  /** 64-bit cluster id as 16 hex digits, and the token it was formed with. */
  readonly cluster: string;
  readonly token: string;
  readonly members: readonly DescribedMember[];
  /** Removed for good, and in no configuration any more. */
  readonly removed: readonly MemberId[];
  readonly voters: readonly MemberId[];
  /** Why the asker's certificate was refused. It is then told only `cluster` and `removed`. */
  readonly refusal?: string;
}

export interface DescribedMember {
  readonly id: MemberId;
  /** '' before it has started. */
  readonly name: string;
  readonly peerAddress: string;
  readonly learner: boolean;
  /** '' before its first hello bound it to one. */
  readonly dataDirectory: string;
  /** Of its last hello; releases up to 0.2.0 do not report it. */
  readonly incarnation?: number;
}

/** What this member knows, with or without a quorum. */
export function describeCluster(
  replica: MemberReplica,
  cluster: string,
  token: string,
): ClusterDescription {
  const { state } = replica;
  const { voters, votersOutgoing, learners } = replica.status().configuration;
  const present = new Set([...voters, ...votersOutgoing, ...learners]);
  return {
    cluster,
    token,
    members: state
      .members()
      .map(({ id, name, peerAddress, learner, dataDirectory, incarnation }) => ({
        id,
        name,
        peerAddress,
        learner,
        dataDirectory,
        incarnation,
      })),
    removed: state
      .removedMembers()
      .map(({ id }) => id)
      .filter((id) => !present.has(id)),
    voters,
  };
}

/** Enough for a member that is not added yet, or was removed, to learn that. */
export function describeToStranger(
  description: ClusterDescription | null,
  refusal: string,
): ClusterDescription | null {
  if (description === null) return null;
  const { cluster, removed } = description;
  return { cluster, token: '', members: [], removed, voters: [], refusal };
}

const ANSWER_MS_MAX = 1000;

/**
 * The descriptions of those that answer within a second, in the order of the addresses; asked with
 * the certificate that members show each other, if they do.
 */
export async function askPeers(
  addresses: readonly string[],
  credentials: Credentials | undefined,
): Promise<ClusterDescription[]> {
  const answers = await Promise.all(addresses.map((address) => askPeer(address, credentials)));
  return answers.filter((answer) => answer !== undefined);
}

async function askPeer(
  address: string,
  credentials: Credentials | undefined,
): Promise<ClusterDescription | undefined> {
  const url = `${credentials === undefined ? 'http' : 'https'}://${address}/members`;
  try {
    const answer = await withDeadline(ANSWER_MS_MAX, async (signal) => {
      const security = credentials?.dialling;
      const { status, text } = await askHttp(url, { signal, security, lookup: lookupPeer });
      return status === 200 || status === 403
        ? (JSON.parse(text) as ClusterDescription | null)
        : null;
    });
    // A member that is still opening its log has nothing to say yet.
    return answer === null || !Array.isArray(answer.members) ? undefined : answer;
  } catch {
    return undefined;
  }
}
