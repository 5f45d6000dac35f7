import type { ByteString } from '@lockstep/model';
import { abbreviated, commandLine, headOfAbbreviation, named } from '@lockstep/model/names';
import { inSlices } from '../replica-calls.ts';
import { type ApiCall, ApiError } from '../route.ts';
import { findLocks } from './lock-listing.ts';
import type { LockMonitor } from './lock-monitor.ts';
import { asListed } from './lock-query.ts';
import type { LockSource } from './lock-source.ts';

/** For an alarm. It works for a name of any length. */
export function inspectCommand(source: LockSource, key: ByteString): string {
  const name = named(abbreviated(source.nameOf(key)));
  return commandLine`lockstep inspect --protocol ${source.protocol} ${name}`;
}

/** The name of the held lock that `name` abbreviates. Otherwise `name` itself. */
export async function wholeName(
  monitor: LockMonitor,
  call: ApiCall,
  name: string,
): Promise<string> {
  const typedHead = headOfAbbreviation(name);
  if (typedHead === undefined) return name;
  const head = asListed(typedHead);
  const wanted = head + name.slice(typedHead.length);
  const held = await inSlices(call, findLocks(monitor, head, true, undefined, call.tenant));
  const names = new Set(held.map((one) => one.name));
  const [whole = name, other] = [...names].filter((one) => abbreviated(one) === wanted);
  if (other === undefined) return whole;
  throw new ApiError(409, 'several locks have this abbreviation', 'give the whole name');
}
