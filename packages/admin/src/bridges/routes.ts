import type { ByteString } from '@lockstep/model';
import { commandLine } from '@lockstep/model/names';
import { caughtUp, keyBytes, keyText, type Replica, submitted } from '@lockstep/replica';
import {
  Allowance,
  allowancesOf,
  type Binding,
  type BindOutcome,
  BRIDGE_BINDINGS,
  bindingsOf,
  type Extension,
  encodeAllow,
  encodeBind,
  encodeUnbind,
} from '@lockstep/state-machine';
import type { Bridge, BridgeChangeReply, BridgeKey, BridgeList } from '../api.ts';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import { isLiteral, mayCross } from './alarms.ts';
import type { BridgeMonitor } from './bridge-monitor.ts';
import { nameWord, placeKinds, placesText, protocolOf, quoted, starOf } from './places.ts';
import { allowancesIn, placesOf, repeats } from './request.ts';
import { errorOf, reviewBinding } from './review.ts';

/**
 * The routes that list, add and remove bridged lock names. Without a `monitor`, nothing is known
 * about the ports, and authentication is not checked.
 */
export function bridgeRoutes(
  replica: Replica,
  extensions: readonly Extension[],
  monitor?: BridgeMonitor,
): ApiRoute[] {
  const kinds = placeKinds(extensions);
  const shown = ({ name, places }: Binding): Bridge => ({
    name: keyText(name),
    places: places.map(({ keyspace, location }) => {
      const { name: protocol, suffix } = kinds.get(keyspace)!;
      return { protocol, location: keyText(location), ...(suffix && { suffix }) };
    }),
    ...(mayCross(replica.state, name) && { crossAuthentication: true }),
    ...(isLiteral(replica.state, name) && { literal: true }),
  });

  function keysOf({ name, places }: Binding): BridgeKey[] {
    return places.map(({ keyspace, location }) => {
      const kind = kinds.get(keyspace)!;
      const written = location + starOf(name);
      const { what, key } = kind.usage?.(written) ?? { what: 'key', key: written };
      return { protocol: protocolOf(kind), what, key: keyText(key) };
    });
  }

  async function list({ tenant }: ApiCall): Promise<BridgeList> {
    await caughtUp(replica);
    const isShown = ({ places }: Binding): boolean =>
      places.every(
        ({ keyspace, location }) =>
          tenant?.rights().mayAt('read', kinds.get(keyspace)!.keyspace, location) !== false,
      );
    return { bridges: bindingsOf(replica.state).filter(isShown).map(shown) };
  }

  async function change(call: ApiCall): Promise<BridgeChangeReply> {
    const { action, name: text, reason } = call.body;
    if (typeof text !== 'string' || !['add', 'allow', 'remove'].includes(action as string)) {
      throw new ApiError(400, 'the request needs a name, and the action add, allow or remove');
    }
    const name = keyBytes(text);
    const asked = allowancesIn(call.body);
    await caughtUp(replica);
    const run = async (act: string, command: Uint8Array): Promise<boolean> => {
      const outcome = await applied(replica, command);
      if (outcome.kind === 'unchanged') return false;
      if (outcome.kind !== 'done') throw errorOf(outcome, name);
      const why = typeof reason === 'string' ? reason : undefined;
      call.audit({ action: act, subject: keyText(name), reason: why });
      return true;
    };
    const places = replica.state.get(BRIDGE_BINDINGS, name)?.value;
    const stored = places && { name, places };
    const allow = async (): Promise<boolean> => {
      const bits = asked & ~allowancesOf(replica.state, name);
      const what = bits & Allowance.CrossAuthentication ? 'crossing authentication' : 'spelling';
      return bits !== 0 && run(`allow ${what} of bridge`, encodeAllow(name, bits));
    };

    if (action === 'add') {
      const binding = bindingOf(name, call.body.places ?? [], stored);
      const allowed = asked | allowancesOf(replica.state, name);
      const review = { replica, kinds, monitor, call, allowed, isStored: stored !== undefined };
      const warnings = await reviewBinding(binding, review);
      const changed = stored === undefined && (await run('add bridge', encodeBind(binding)));
      await allow();
      return { bridge: shown(binding), changed, keys: keysOf(binding), warnings };
    }
    if (stored === undefined) throw errorOf({ kind: 'unknown' }, name);
    if (action === 'remove') {
      return { bridge: shown(stored), changed: await run('remove bridge', encodeUnbind(name)) };
    }
    if (asked === 0) throw new ApiError(400, 'allow needs --cross-authentication or --literal');
    const changed = await allow();
    return { bridge: shown(stored), changed };
  }

  function bindingOf(name: ByteString, given: unknown, stored: Binding | undefined): Binding {
    const places = placesOf(kinds, name, given);
    if (stored === undefined) return { name, places };
    if (repeats(kinds, stored, places)) return stored;
    const remove = commandLine`lockstep bridge remove ${nameWord(name)}`;
    throw new ApiError(
      409,
      `${quoted(name)} is already bridged with other places: ${placesText(kinds, stored)}`,
      `to change them, first run \`${remove}\``,
    );
  }

  return [
    { method: 'GET', path: '/api/bridges', tenants: true, answer: list },
    { method: 'POST', path: '/api/bridges', answer: change },
  ];
}

async function applied(replica: Replica, command: Uint8Array): Promise<BindOutcome> {
  const outcome = await submitted(replica, command);
  if (outcome.kind === 'done') return outcome.result as BindOutcome;
  const causes: Readonly<Record<string, string>> = {
    bridged: 'a present contender cannot be shown in another place',
    budget: 'too many clients contend for these locks at present',
    'no-space': 'the store is full',
  };
  throw new ApiError(409, causes[outcome.reason] ?? `not applied: ${outcome.reason}`);
}
