import type { MemberAccess, ProtocolAccess } from '@lockstep/admin';
import type { StateView } from '@lockstep/state-machine';
import { addressesOf } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';
import type { ZooCfg } from '../settings/zoo-cfg.ts';
import type { Registration } from './registration.ts';

/** The authentication that each protocol requires at its least protected port on this member. */
export function memberAccess(
  adapters: readonly Registration[],
  settings: Settings,
  state: StateView,
  zoo?: ZooCfg,
): MemberAccess {
  const access: Record<string, ProtocolAccess> = {};
  for (const one of adapters) {
    const open = one
      .ports(settings)
      .filter(({ listen, servesNoData }) => !servesNoData && addressesOf(listen).length > 0);
    if (open.length === 0) continue;
    access[one.adapter.name] = {
      certificate: open.every(({ requiresCertificate }) => requiresCertificate),
      login: one.requiresAuthentication?.(settings, state, zoo) ?? false,
    };
  }
  return access;
}
