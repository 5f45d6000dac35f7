import type { ByteString } from '@lockstep/model';
import { sharedLength } from './scope.ts';

/** A path with more versions is busy. Changing this needs a new feature level. */
const QUIET_VERSIONS_MAX = 100;

interface Branch {
  /** What all paths in it begin with. */
  readonly path: ByteString;
  bytes: number;
  /** The most versions that one of its paths has. */
  versions: number;
  /** By their next byte. There are at least two, unless it is a leaf. */
  readonly children?: Map<number, Branch>;
}

/**
 * Sums bytes by path, in a radix tree. Many paths with one prefix compete as one branch, so a flood
 * of generated names is as heavy as one busy name. No path may begin with another.
 */
export class ShareTree {
  #root: Branch | undefined;

  get bytes(): number {
    return this.#root?.bytes ?? 0;
  }

  /** Adds a version, or removes one with negative bytes. A path without any is forgotten. */
  add(path: ByteString, bytes: number): void {
    this.#root = added(this.#root, path, bytes);
  }

  /**
   * Follows the heaviest branches. After the first `ownerBytes` of the paths it turns to a busy
   * path, which many quiet ones could outweigh. The order of additions makes no difference.
   */
  heaviest(ownerBytes: number): ByteString | undefined {
    let branch = this.#root;
    while (branch?.children !== undefined) {
      const isBusy = branch.path.length >= ownerBytes && branch.versions > QUIET_VERSIONS_MAX;
      const by = isBusy ? 'versions' : 'bytes';
      let best: Branch | undefined;
      for (const one of branch.children.values()) {
        if (!best || one[by] > best[by] || (one[by] === best[by] && one.path < best.path))
          best = one;
      }
      branch = best;
    }
    return branch?.path;
  }
}

function added(branch: Branch | undefined, path: ByteString, bytes: number): Branch | undefined {
  if (branch === undefined) return { path, bytes, versions: 1 };
  const shared = sharedLength(branch.path, path);
  const next = path.charCodeAt(shared);
  if (shared < branch.path.length) {
    const children = new Map([[branch.path.charCodeAt(shared), branch]]);
    children.set(next, { path, bytes, versions: 1 });
    return { ...branch, path: path.slice(0, shared), bytes: branch.bytes + bytes, children };
  }
  branch.bytes += bytes;
  const { children } = branch;
  if (children === undefined) {
    branch.versions += Math.sign(bytes);
    return branch.versions === 0 ? undefined : branch;
  }
  const child = added(children.get(next), path, bytes);
  if (child === undefined) children.delete(next);
  else children.set(next, child);
  branch.versions = 0;
  for (const { versions } of children.values())
    branch.versions = Math.max(branch.versions, versions);
  return children.size === 1 ? [...children.values()][0] : branch;
}
