import { type ByteString, fromByteString, utf8Text } from '@lockstep/model';
import type { Acl } from '../state/acl.ts';

export const pathText = (path: ByteString): string => utf8Text(fromByteString(path));

const EXAMPLES_MAX = 5;

/** Nodes that share a finding: how many there are, and the first few. */
export class Finding {
  count = 0;
  readonly examples: string[] = [];

  add(path: ByteString, detail?: string): void {
    if (this.count++ >= EXAMPLES_MAX) return;
    this.examples.push(detail === undefined ? pathText(path) : `${pathText(path)} (${detail})`);
  }
}

const SCHEMES: ReadonlySet<string> = new Set(['world', 'digest', 'ip', 'x509', 'sasl']);

/** Records a node whose ACL names a custom authentication provider, which no client can use. */
export function noteUnknownScheme(finding: Finding, path: ByteString, acl: Acl): void {
  const entry = acl.find(({ scheme }) => !SCHEMES.has(scheme));
  if (entry !== undefined) finding.add(path, pathText(entry.scheme));
}
