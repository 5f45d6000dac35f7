import type { ByteString, WallTimeMs } from '@lockstep/model';
import { setBounded } from '@lockstep/model';
import type { NameSpace } from '@lockstep/state-machine';
import { prefixToAdd, type Tenant } from '../state/tenant.ts';

const REMEMBERED_MAX = 100;
const NAME_BYTES_MAX = 200;

/** The refusals of one tenant that one more prefix would end. `name` is the latest. */
export interface RefusedName {
  readonly tenant: string;
  readonly protocol: string;
  readonly name: ByteString;
  /** Undefined if no tenant can own the name's first segment. */
  readonly prefix: ByteString | undefined;
  /** The tenant could read the name, so it was refused a write. */
  readonly wasReadable?: boolean;
  readonly count: number;
  readonly lastAt: WallTimeMs;
}

/** The names that this member refused most recently, for `lockstep doctor`. */
export class RefusedNames {
  readonly #refusals = new Map<string, RefusedName>();

  add(rights: Tenant, space: NameSpace, refused: ByteString, lastAt: WallTimeMs): void {
    const tenant = rights.name;
    const wasReadable = rights.may('read', space, refused);
    // A copy, because a slice would keep a long name in memory.
    const name = [...refused.slice(0, NAME_BYTES_MAX)].join('');
    const prefix = prefixToAdd(space, name);
    const key = `${tenant} ${space.name} ${prefix}`;
    const count = (this.#refusals.get(key)?.count ?? 0) + 1;
    const refusal = { tenant, protocol: space.name, name, prefix, wasReadable, count, lastAt };
    setBounded(this.#refusals, key, refusal, REMEMBERED_MAX);
  }

  /** Oldest first. */
  list(): RefusedName[] {
    return [...this.#refusals.values()];
  }
}
