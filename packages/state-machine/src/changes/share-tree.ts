import type { ByteString } from '@lockstep/model';
import { sharedLength } from './scope.ts';

interface Branch {
  /** What all paths in it begin with. */
  readonly path: ByteString;
  bytes: number;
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

  /** A path is forgotten when its bytes reach 0. */
  add(path: ByteString, bytes: number): void {
    this.#root = added(this.#root, path, bytes);
  }

  /** Follows the heaviest branches. The result does not depend on the order of additions. */
  heaviest(): ByteString | undefined {
    let branch = this.#root;
    while (branch?.children !== undefined) {
      let best: Branch | undefined;
      for (const one of branch.children.values()) {
        if (!best || one.bytes > best.bytes || (one.bytes === best.bytes && one.path < best.path))
          best = one;
      }
      branch = best;
    }
    return branch?.path;
  }
}

function added(branch: Branch | undefined, path: ByteString, bytes: number): Branch | undefined {
  if (branch === undefined) return { path, bytes };
  const shared = sharedLength(branch.path, path);
  const next = path.charCodeAt(shared);
  if (shared < branch.path.length) {
    const children = new Map([[branch.path.charCodeAt(shared), branch]]);
    children.set(next, { path, bytes });
    return { path: path.slice(0, shared), bytes: branch.bytes + bytes, children };
  }
  branch.bytes += bytes;
  const { children } = branch;
  if (children === undefined) return branch.bytes === 0 ? undefined : branch;
  const child = added(children.get(next), path, bytes);
  if (child === undefined) children.delete(next);
  else children.set(next, child);
  return children.size === 1 ? [...children.values()][0] : branch;
}
