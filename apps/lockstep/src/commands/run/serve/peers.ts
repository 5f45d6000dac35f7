import type { Instruments } from '@lockstep/admin';
import {
  isLedByAnother,
  levelRefusal,
  type MemberReplica,
  memberName,
  peerRefusal,
} from '@lockstep/replica';
import { FEATURE_LEVEL, FEATURE_LEVEL_OLDEST } from '@lockstep/state-machine';
import { type Mesh, type MeshOptions, openMesh } from '@lockstep/transport';
import type { MemberData } from '../../../member/data.ts';
import { hex64 } from '../../../member/initial-cluster.ts';
import type { ClusterDescription } from '../../../member/introduction.ts';
import { describeCluster, describeToNonMember } from '../../../member/introduction.ts';
import { KnownAddresses } from '../../../member/known-addresses.ts';
import { tokenFingerprints } from '../../../member/token-check.ts';
import { formatAddress, parseAddress, parseList } from '../../../settings/option-value.ts';
import { ownPeerListener } from '../../../settings/settings.ts';
import { electionMsOf, heldLevelOf } from './consensus-settings.ts';
import type { Start } from './start.ts';

export interface Peers {
  readonly mesh: Mesh;
  readonly known: KnownAddresses;
  /** What the member tells others about its cluster: null until its data has loaded. */
  readonly describe: () => ClusterDescription | null;
}

/** Opens the peer port. */
export async function openPeers(
  { settings, security, log, loaded }: Start,
  data: MemberData,
  instruments: Instruments,
): Promise<Peers> {
  const { initial } = data;
  const { restoredIndex, restoredFloor } = data.directory.identity;
  const floor = restoredIndex === 0 ? restoredFloor : undefined;
  const describe = (): ClusterDescription | null =>
    loaded.replica === undefined
      ? null
      : {
          ...describeCluster(loaded.replica, hex64(initial.clusterId), initial.token),
          floor,
          adminTokens: tokenFingerprints(security.adminToken, hex64(initial.clusterId)),
        };
  const known = new KnownAddresses(initial);
  const own = ownPeerListener(settings);
  const [listen, ...listenAlso] = [...new Set([own, ...parseList(settings['listen-peer'])])].map(
    (text) => formatAddress(parseAddress(text)!),
  );
  const mesh = await new Promise<Mesh>((resolve, reject) => {
    openMesh(
      {
        listen: listen!,
        listenAlso,
        cluster: hex64(initial.clusterId),
        member: initial.self.id,
        incarnation: data.incarnation,
        dataDirectory: data.directory.identity.uuid,
        levels: {
          oldest: FEATURE_LEVEL_OLDEST,
          newest: FEATURE_LEVEL,
          held: heldLevelOf(settings),
        },
        dialPatienceMs: electionMsOf(settings),
        verify: (theirs, isPeer) => refusalOf(loaded.replica, theirs, isPeer),
        nameOf: (id) => loaded.replica && memberName(loaded.replica.state, id),
        describe,
        describeToNonMember: (why) => describeToNonMember(describe(), why),
        addresses() {
          const state = loaded.replica?.state;
          return known.all(state?.members() ?? [], state?.removedMembers() ?? []);
        },
        credentials: security.peers,
        traffic: instruments,
        log: (text) => log.debug(text),
        refused: (text) => log.warn(text),
      },
      (error, mesh) => (error === undefined ? resolve(mesh) : reject(error)),
    );
  });
  return { mesh, known, describe };
}

type PeerCheck = NonNullable<MeshOptions['verify']>;

function refusalOf(
  member: MemberReplica | undefined,
  ...[theirs, isPeer]: Parameters<PeerCheck>
): ReturnType<PeerCheck> {
  if (member === undefined) {
    return isPeer ? undefined : `member ${theirs.member} is not known here yet`;
  }
  return (
    levelRefusal(member.state.featureLevel, theirs, memberName(member.state, theirs.member)) ??
    peerRefusal(member.state, theirs, isPeer, isLedByAnother(member, theirs.member))
  );
}
