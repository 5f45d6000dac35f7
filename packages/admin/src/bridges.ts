import type { ByteString } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import {
  type Binding,
  type BindOutcome,
  type BoundPlace,
  BRIDGE_LEVEL,
  bindingsOf,
  checkBinding,
  type Extension,
  encodeBind,
  encodeUnbind,
  type PlaceKind,
} from '@lockstep/state-machine';
import type { Bridge, BridgeChangeReply, BridgeList } from './api.ts';
import { keyBytes, keyText } from './keys/key-text.ts';
import { caughtUp, submitted } from './replica-calls.ts';
import { type ApiCall, ApiError, type ApiRoute } from './route.ts';

/** The routes that list, add and remove bridged lock names. */
export function bridgeRoutes(replica: Replica, extensions: readonly Extension[]): ApiRoute[] {
  const kinds = extensions.flatMap(({ places = [] }) => places);
  const kindOf = (id: number) => kinds.find(({ keyspace }) => keyspace.id === id);
  const shown = ({ name, places }: Binding): Bridge => ({
    name: keyText(name),
    places: places.map(({ keyspace, location }) => {
      const { name: protocol, suffix } = kindOf(keyspace)!;
      return { protocol, location: keyText(location), ...(suffix && { suffix }) };
    }),
  });

  async function list(): Promise<BridgeList> {
    await caughtUp(replica);
    return { bridges: bindingsOf(replica.state).map(shown) };
  }

  async function change({ body, audit }: ApiCall): Promise<BridgeChangeReply> {
    const { action } = body;
    if (typeof body.name !== 'string' || (action !== 'add' && action !== 'remove')) {
      throw new ApiError(400, 'the request needs a name, and the action add or remove');
    }
    const name = keyBytes(body.name);
    await caughtUp(replica);
    const { state } = replica;
    if (state.featureLevel < BRIDGE_LEVEL) {
      throw new ApiError(409, 'the bridge needs feature level 3', 'finish upgrading the members');
    }
    const binding =
      action === 'add'
        ? { name, places: placesOf(kinds, name, body.places ?? []) }
        : bindingsOf(state).find((one) => one.name === name);
    if (binding === undefined) throw errorOf({ kind: 'unknown' }, name);
    const outcome =
      (action === 'add' ? checkBinding(state, kindOf, binding) : undefined) ??
      (await applied(replica, action === 'add' ? encodeBind(binding) : encodeUnbind(name)));
    const changed = outcome.kind === 'done';
    if (!changed && outcome.kind !== 'unchanged') throw errorOf(outcome, name);
    const reason = typeof body.reason === 'string' ? body.reason : undefined;
    if (changed) audit({ action: `${action} bridge`, subject: keyText(name), reason });
    return { bridge: shown(binding), changed };
  }

  return [
    { method: 'GET', path: '/api/bridges', answer: list },
    { method: 'POST', path: '/api/bridges', answer: change },
  ];
}

function placesOf(kinds: readonly PlaceKind[], name: ByteString, given: unknown): BoundPlace[] {
  if (!Array.isArray(given)) throw new ApiError(400, 'places must be a list');
  const isPattern = name.endsWith('*');
  const named = given.map((place: { protocol?: unknown; location?: unknown } | null) => {
    const kind = kinds.find((one) => one.name === place?.protocol);
    if (kind === undefined || typeof place?.location !== 'string') {
      const names = kinds.filter((one) => one.defaultLocation).map((one) => one.name);
      throw new ApiError(400, `a place needs a location and a protocol: ${names.join(', ')}`);
    }
    const typed = keyBytes(place.location);
    if (isPattern) return { kind, location: typed.replace(/\*$/, '') };
    if (!typed.endsWith('*')) return { kind, location: kind.normalize?.(typed) ?? typed };
    throw new ApiError(400, 'a place can end with * only if the name does');
  });
  // `redis/3` stands for its protocol too.
  const protocolOf = ({ name }: PlaceKind): string => name.split('/')[0]!;
  return kinds.flatMap((kind) => {
    const isNamed = named.some((one) => protocolOf(one.kind) === protocolOf(kind));
    const locations = isNamed
      ? named.filter((one) => one.kind === kind).map((one) => one.location)
      : [kind.defaultLocation?.(isPattern ? name.slice(0, -1) : name) ?? []].flat();
    return locations.map((location) => ({ keyspace: kind.keyspace.id, location }));
  });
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

function errorOf(outcome: BindOutcome, name: ByteString): ApiError {
  const see = '`lockstep bridge list` shows what is bridged';
  switch (outcome.kind) {
    case 'invalid':
      return new ApiError(400, keyText(outcome.why));
    case 'overlaps':
      return new ApiError(409, `its name or a place overlaps '${keyText(outcome.other)}'`, see);
    case 'busy':
      return new ApiError(
        423,
        `lock '${keyText(outcome.lock)}' is in use in a way that cannot be carried over`,
        'try again when one protocol alone uses it, with no shares and no LOCK waiters',
      );
    default:
      return new ApiError(404, `'${keyText(name)}' is not bridged`, see);
  }
}
