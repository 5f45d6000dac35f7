import type { EtcdErrorName } from '../../wire/errors.ts';
import type { KeyRange } from '../../wire/key-range.ts';
import type { Grants } from './grants.ts';

/** What somebody may do. Each answers undefined for yes, or the error that says why not. */
export interface Access {
  /** True when nothing is refused, so that nobody need look what a request touches. */
  readonly unlimited: boolean;
  /** What any user may do. */
  any(): EtcdErrorName | undefined;
  /** What only root may do. */
  root(): EtcdErrorName | undefined;
  read(range: KeyRange): EtcdErrorName | undefined;
  write(range: KeyRange): EtcdErrorName | undefined;
}

const yes = (): undefined => undefined;

/** That of everybody while authentication is off, and of root. */
export const UNLIMITED: Access = { unlimited: true, any: yes, root: yes, read: yes, write: yes };

/** That of somebody who has not said who he is, or not believably. */
export function refused(error: EtcdErrorName): Access {
  const no = (): EtcdErrorName => error;
  return { unlimited: false, any: no, root: no, read: no, write: no };
}

/** That of a user with these grants. */
export function limited(readable: Grants, writable: Grants): Access {
  return {
    unlimited: false,
    any: yes,
    root: () => 'PERMISSION_DENIED',
    read: (range) => (readable.covers(range) ? undefined : 'PERMISSION_DENIED'),
    write: (range) => (writable.covers(range) ? undefined : 'PERMISSION_DENIED'),
  };
}
