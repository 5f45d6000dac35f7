import type { Credentials } from '@lockstep/listener';
import type { MemberId, Revision } from '@lockstep/model';
import type { MemberReplica } from '@lockstep/replica';
import { lookupPeer } from '@lockstep/transport';
import { withDeadline } from '../client/deadline.ts';
import { askHttp } from '../client/http-client.ts';

/** The response to `GET /members` on the peer port, which needs no peer connection. */
export interface ClusterDescription {
  /** The 64-bit cluster id as 16 hex digits. */
  readonly cluster: string;
  readonly token: string;
  readonly members: readonly DescribedMember[];
  /** Members that were removed and are no longer in any Raft configuration. */
  readonly removed: readonly MemberId[];
  readonly voters: readonly MemberId[];
  /** The revision floor of a cluster that was bootstrapped with one. */
  readonly floor?: Revision | undefined;
  /** From `tokenFingerprints`. */
  readonly adminTokens?: readonly string[];
  /** Why the caller's certificate was refused. It then gets only `cluster` and `removed`. */
  readonly refusal?: string;
}

export interface DescribedMember {
  readonly id: MemberId;
  /** '' before it has started. */
  readonly name: string;
  readonly peerAddress: string;
  readonly learner: boolean;
  /** The directory's UUID; '' until the member's first hello. */
  readonly dataDirectory: string;
  /** As of its last hello. */
  readonly incarnation?: number;
}

/** Reads local state, so it needs no quorum. */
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

/** Reveals just enough for a caller to learn that it was removed or is not yet added. */
export function describeToNonMember(
  description: ClusterDescription | null,
  refusal: string,
): ClusterDescription | null {
  if (description === null) return null;
  const { cluster, removed } = description;
  return { cluster, token: '', members: [], removed, voters: [], refusal };
}

/** With TLS the question takes up to four round trips, of up to 300 ms each. */
const ANSWER_MS_MAX = 2000;

/** The descriptions from the peers that respond in time, in the order of `addresses`. */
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
    // A member that is still opening its log returns null.
    return answer === null || !Array.isArray(answer.members) ? undefined : answer;
  } catch {
    return undefined;
  }
}
