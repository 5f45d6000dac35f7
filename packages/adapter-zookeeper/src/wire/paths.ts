import { type ByteString, utf8Text } from '@lockstep/model';

/** Paths are byte strings: UTF-8 as it came from the client, one char per byte. */

/** Parent of a path by its text alone: everything before the last slash; of `/` it is `/`. */
export function parentPath(path: ByteString): ByteString {
  const slash = path.lastIndexOf('/');
  return slash <= 0 ? '/' : path.slice(0, slash);
}

export function baseName(path: ByteString): ByteString {
  return path.slice(path.lastIndexOf('/') + 1);
}

export function childPath(parent: ByteString, name: ByteString): ByteString {
  return parent === '/' ? `/${name}` : `${parent}/${name}`;
}

/** Java's `%010d` of an int32. A minus sign counts as one of the ten characters. */
export function sequenceSuffix(counter: number): string {
  const digits = String(Math.abs(counter));
  const zeros = '0000000000'.slice(digits.length);
  return counter >= 0 ? zeros + digits : `-${zeros.slice(1)}${digits}`;
}

const SLASH = 47;
/** Empty, `.` or `..`. */
const FORBIDDEN_COMPONENT = /\/\.{0,2}(?:\/|$)/;
const NOT_PRINTABLE_ASCII = /[^ -~]/;

/**
 * Whether a path may name a node (PathUtils.validatePath): absolute, no empty component, no `.`
 * or `..`, none of the characters that ZooKeeper forbids, not ending in a slash.
 */
export function isValidPath(path: ByteString): boolean {
  if (path.charCodeAt(0) !== SLASH) return false;
  if (path.length === 1) return true;
  if (FORBIDDEN_COMPONENT.test(path)) return false;
  return !NOT_PRINTABLE_ASCII.test(path) || hasOnlyAllowedCharacters(path);
}

/** Broken UTF-8 decodes to U+FFFD, which is in a forbidden range too. */
function hasOnlyAllowedCharacters(path: ByteString): boolean {
  const text = utf8Text(Buffer.from(path, 'latin1'));
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit < 0x20 || (unit >= 0x7f && unit <= 0x9f)) return false;
    if (unit >= 0xd800 && unit <= 0xf8ff) return false;
    if (unit >= 0xfff0) return false;
  }
  return true;
}
