import { etcdApi, type Rpc } from '@lockstep/adapter-etcd';
import * as health from '../../../packages/adapter-etcd/src/gen/health.ts';
import * as rpc from '../../../packages/adapter-etcd/src/gen/rpc.ts';
import { ENUMS, MESSAGES } from '../../../packages/adapter-etcd/src/gen/schema.ts';
import * as v3election from '../../../packages/adapter-etcd/src/gen/v3election.ts';
import * as v3lock from '../../../packages/adapter-etcd/src/gen/v3lock.ts';
import { fromJson, toJson } from '../../../packages/adapter-etcd/src/session/gateway/json-codec.ts';

/** Messages as the script writes them: names of the proto files, bytes as plain text. */

/** An RPC with the names of its messages. */
export interface NamedRpc {
  readonly rpc: Rpc<unknown, unknown>;
  readonly requestType: string;
  readonly responseType: string;
}

const PACKAGES = {
  etcdserverpb: rpc,
  v3lockpb: v3lock,
  v3electionpb: v3election,
  'grpc.health.v1': health,
};

function typeOf(codec: unknown): string | undefined {
  for (const [name, module] of Object.entries(PACKAGES)) {
    const found = Object.entries(module).find(([, value]) => value === codec);
    if (found !== undefined) return `${name}.${found[0]}`;
  }
  return undefined;
}

/** Every RPC that etcd has too, by its short name, `KV.Range`. */
export const RPCS: ReadonlyMap<string, NamedRpc> = new Map(
  Object.values(etcdApi)
    .flatMap((service) => Object.values(service) as Rpc<unknown, unknown>[])
    .flatMap((one) => {
      const name = one.path.slice(one.path.lastIndexOf('.') + 1).replace('/', '.');
      const [requestType, responseType] = [typeOf(one.request), typeOf(one.response)];
      if (requestType === undefined || responseType === undefined) return [];
      return [[name, { rpc: one, requestType, responseType }] as const];
    }),
);

type Json = unknown;

/** The same tree with each scalar of a message replaced. */
function mapScalars(type: string, json: Json, scalar: (type: string, value: Json) => Json): Json {
  const fields = MESSAGES[type];
  if (fields === undefined) return scalar(type, json);
  return Object.fromEntries(
    Object.entries(json as object).map(([name, value]) => {
      const field = fields.find(([known]) => known === name);
      if (field === undefined) throw new Error(`${type} has no field ${name}`);
      const one = (each: Json): Json => mapScalars(field[2], each, scalar);
      return [name, Array.isArray(value) ? value.map(one) : one(value)];
    }),
  );
}

/** A request from what stands in the script, where every scalar is text; `now` is a revision. */
export function readMessage(type: string, text: Json, now: number): object {
  const json = mapScalars(type, text, (scalarType, value) => {
    if (scalarType === 'bytes') return Buffer.from(value as string, 'latin1').toString('base64');
    if (scalarType === 'bool') return value === 'true';
    const relative = scalarType === 'int64' && /^now([-+]\d+)?$/.exec(value as string);
    if (relative) return String(now + Number(relative[1] ?? 0));
    return scalarType in ENUMS && /^\d+$/.test(value as string) ? Number(value) : value;
  });
  return fromJson(type, json);
}

/** A response as the script shows it; fields of zero value are left out. */
export function showMessage(type: string, message: object): string {
  const json = mapScalars(type, toJson(type, message), (scalarType, value) =>
    scalarType === 'bytes' ? Buffer.from(value as string, 'base64').toString('latin1') : value,
  );
  return JSON.stringify(json);
}
