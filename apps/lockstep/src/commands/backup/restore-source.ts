import type { Revision, WallTimeMs } from '@lockstep/model';
import type { BootstrapCheckpoint } from '@lockstep/replica';
import type { Progress } from '../../client/progress.ts';
import type { InitialMember } from '../../member/initial-cluster.ts';

/** What `snapshot restore` builds a member's state from. */
export interface RestoreSource {
  /** Members that restore different fingerprints belong to different clusters. */
  readonly fingerprint: string;
  /** The total that `fill` reports progress against. */
  readonly sizeBytes: number;
  fill(checkpoint: BootstrapCheckpoint, progress: Progress): Promise<void>;
  close(): void;
  /** Whether clients may go on renewing their etcd leases. Called after `fill`. */
  keepsLeases?(): boolean;
  /** Present if the new cluster takes the place of a stopped etcd, whose clients go on. */
  readonly move?: {
    /** The cluster's token, from a digest of all that its members must agree on. */
    tokenOf(digest: string): string;
    etcdIdOf(member: InitialMember, all: readonly InitialMember[]): bigint | undefined;
  };
  /** The highest revision known to be issued, if that can be later than the restored state. */
  readonly highest?: { readonly revision: Revision; readonly wall: WallTimeMs } | undefined;
  /** Throws if a cluster that starts at this revision might repeat tokens of the source. */
  checkFloor?(floor: Revision): void;
  /** Further lines for the command's output, and further fields for its JSON. */
  readonly summary?: readonly string[];
  readonly json?: object;
  /** The word for the source in the output. Defaults to `file`. */
  readonly noun?: string;
  /** Flags for `serve` that continue the backup. Known after `fill`. */
  readonly backup?: { readonly flags: string; readonly warning?: string } | undefined;
  /** Flags for `serve` that replace --listen-peer in the output. */
  readonly serveFlags?: string | undefined;
}
