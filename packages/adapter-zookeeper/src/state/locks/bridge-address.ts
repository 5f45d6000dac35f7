import type { ByteString, Sliced } from '@lockstep/model';
import type { PlaceAddress, StateReader } from '@lockstep/state-machine';
import { Permission } from '../../wire/opcodes.ts';
import { childPath, isValidPath, parentPath } from '../../wire/paths.ts';
import { permits } from '../acl.ts';
import { childrenIndex, findNode, isSystemPath } from '../tree.ts';

/** What a client needs to list, add and remove contenders. */
const LOCK_PERMISSIONS = [Permission.Read, Permission.Create, Permission.Delete];
const NOBODY = [] as const;

function keepsOut(reader: StateReader, path: ByteString, needed: readonly number[]): boolean {
  const acl = findNode(reader, path)?.acl;
  return acl !== undefined && needed.some((one) => !permits(acl, one, { identities: NOBODY }));
}

/** Yields the paths of locks and contenders, or undefined for a skipped node. May span writes. */
function* nodesAt(reader: StateReader, location: ByteString, isPattern: boolean) {
  const parents = [isPattern ? parentPath(location) : location];
  for (let parent = parents.pop(); parent !== undefined; parent = parents.pop()) {
    for (const key of childrenIndex(reader).family(parent).keys) {
      const path = key.slice(1);
      const isInside = path.startsWith(location) && !isSystemPath(path);
      if (isInside && isPattern) parents.push(path);
      yield isInside ? path : undefined;
    }
  }
}

export const zookeeperAddress: PlaceAddress = {
  defaultLocation: (name) => (name.startsWith('/') ? name : `/${name}`),
  normalize: (typed, isPattern) => (isPattern ? typed : typed.replace(/(?<=.)\/$/, '')),
  usage: (key) => ({ what: 'lock path', key }),
  misspelling(path) {
    if (isValidPath(path)) return undefined;
    const segments = path.split('/').filter((one) => one !== '' && one !== '.');
    const instead = segments.reduce(childPath, '/');
    const why =
      "a path begins with a slash, and has no '//', '.', '..', control characters or emoji";
    return isValidPath(instead) ? { why, instead } : { why };
  },
  isRestricted(reader, location, isPattern) {
    // Missing nodes will inherit the ACL of their nearest ancestor.
    let path = isPattern ? parentPath(location) : location;
    while (findNode(reader, path) === undefined) path = parentPath(path);
    return keepsOut(reader, path, LOCK_PERMISSIONS);
  },
  *isRestrictedBelow(reader, location, isPattern): Sliced<boolean> {
    for (const path of nodesAt(reader, location, isPattern)) {
      // A contender has no children, but its mirrors show its data to other protocols.
      const isContender = path !== undefined && findNode(reader, path)?.owner !== 0n;
      const needed = isContender ? [Permission.Read] : LOCK_PERMISSIONS;
      if (path !== undefined && keepsOut(reader, path, needed)) return true;
      yield;
    }
    return false;
  },
};
