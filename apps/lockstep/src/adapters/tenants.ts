import type { StateView } from '@lockstep/state-machine';
import { addressesOf } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';
import type { Registration } from './registration.ts';

/** The adapters that do not enforce tenants, and have an open port on any member. */
export function unconfinedProtocols(
  adapters: readonly Registration[],
  settings: Settings,
  state: StateView,
): string[] {
  const published = state.members().flatMap(({ addresses }) => Object.keys(addresses));
  const isServed = (one: Registration): boolean =>
    one
      .ports(settings)
      .some(({ name, listen }) => addressesOf(listen).length > 0 || published.includes(name));
  return adapters
    .filter((one) => one.adapter.enforcesTenants !== true && isServed(one))
    .map(({ adapter }) => adapter.name);
}
