import {
  type BinaryReader,
  BinaryWriter,
  type ByteString,
  NO_LEASE,
  type Principal,
  SINCE,
  UnknownFormatError,
  whole,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure, Transaction } from '@lockstep/state-machine';
import { isPinned, pinnedId, plainId } from '../state/machines.ts';
import { checksOf, find, isLive, putCheck, putService, remove } from '../state/services/catalog.ts';
import { claimId, findOwn } from '../state/services/pinning.ts';
import {
  type Check,
  checkKey,
  type Item,
  readItem,
  type Service,
  STATUSES,
  type Status,
  serviceKey,
  statusAt,
  writeItem,
} from '../state/services/records.ts';
import { ProcedureId } from './ids.ts';

export const CHECKS_MAX = 32;

/** Why nothing was written. */
export interface ServiceFault {
  readonly fault: 'taken' | 'unknown' | 'too-many-checks';
  readonly kind: Item['kind'];
  readonly id: ByteString;
  /** The service or check that has the id. */
  readonly holder?: Item;
}

export interface Registration {
  /** Without it, there is one check. */
  readonly service?: Service | undefined;
  readonly checks: readonly Check[];
  /** The service's other checks are removed. */
  readonly replacesChecks?: boolean;
}

export interface Report {
  readonly id: ByteString;
  readonly status: Status;
  readonly output: ByteString;
}

export interface Removal {
  readonly kind: Item['kind'];
  readonly id: ByteString;
}

export const addressOf = (item: Item): ByteString =>
  (item.kind === 'service' && item.address) || item.host;

const head = (id: number, principal: Principal | undefined): BinaryWriter =>
  writeCommandHead(new BinaryWriter(256), id, 1, principal);

const COMMON = { version: 1, since: SINCE.consulServices, readOnly: false } as const;

export function encodeRegister(asked: Registration, principal?: Principal): Uint8Array {
  const writer = head(ProcedureId.Register, principal).u8(asked.replacesChecks ? 1 : 0);
  for (const item of [asked.service ?? [], asked.checks].flat()) writeItem(writer, item);
  return writer.take();
}

function readFlag(reader: BinaryReader): boolean {
  const flag = reader.u8();
  if (flag > 1) throw new UnknownFormatError(`Consul flag ${flag} is unknown`);
  return flag === 1;
}

function decodeRegister(reader: BinaryReader): Registration {
  const replacesChecks = readFlag(reader);
  const items: Item[] = [];
  while (reader.remaining > 0) items.push(readItem(reader));
  const service = items.find((item) => item.kind === 'service');
  const checks = items.filter((item) => item.kind === 'check');
  if (items.length !== (service ? checks.length + 1 : 1)) {
    throw new UnknownFormatError('a Consul registration is not of one service or one check');
  }
  return { service, checks, replacesChecks };
}

/** Whether the second check continues the first, or else competes with it for the id. */
const continues = (former: Check, check: Check): boolean =>
  former.serviceId === check.serviceId && (check.serviceId !== '' || former.host === check.host);

/** Another member, or another proxy before it, is no change of a service. */
const continued = (service: Service, { node, host }: Service = service): Service => ({
  ...service,
  node,
  host: service.address === '' ? service.host : host,
});

/** The registration with the ids under which it is stored. */
function withStoredIds(tx: Transaction, asked: Registration): Registration {
  if (tx.featureLevel < SINCE.consulMachines) return asked;
  const given = asked.service;
  const service = given && {
    ...given,
    id: claimId(tx, given, (former) => addressOf(former) !== addressOf(given)),
  };
  const checks = asked.checks.map((one): Check => {
    const owner = service ?? findOwn(tx, 'service', pinnedId(one.serviceId, one))?.[1].value;
    const check = { ...one, serviceId: owner?.id ?? one.serviceId };
    // A check of an unknown service is refused, and must pin nothing.
    if (owner === undefined && one.serviceId !== '') return check;
    const id = isPinned(check.serviceId)
      ? pinnedId(check.id, check)
      : claimId(tx, check, (former) => !continues(former, check));
    return { ...check, id };
  });
  return { ...asked, service, checks };
}

function runRegister(tx: Transaction, asked: Registration): ServiceFault | undefined {
  const { service, checks, replacesChecks } = withStoredIds(tx, asked);
  const id = service?.id ?? checks[0]?.serviceId ?? '';
  const former = find(tx, 'service', id);
  if (!service && !former && id !== '') return { fault: 'unknown', kind: 'service', id };
  const moves = service && former && addressOf(service) !== addressOf(former[1].value);
  if (moves && isLive(tx, former[0])) {
    return { fault: 'taken', kind: 'service', id, holder: former[1].value };
  }
  for (const check of checks) {
    const [, held] = find(tx, 'check', check.id) ?? [];
    if (held === undefined || held.lease === NO_LEASE || continues(held.value, check)) continue;
    return { fault: 'taken', kind: 'check', id: check.id, holder: held.value };
  }
  const kept = moves ? undefined : former;
  const others = (kept ? checksOf(tx, kept[0]) : []).filter(
    ([, { value }]) => value.ttlMs > 0 && checks.every((check) => check.id !== value.id),
  );
  const timed = checks.filter(({ ttlMs }) => ttlMs > 0);
  if (timed.length + (replacesChecks ? 0 : others.length) > CHECKS_MAX) {
    return { fault: 'too-many-checks', kind: 'service', id };
  }

  if (moves) remove(tx, former);
  if (replacesChecks) for (const other of others) remove(tx, other);
  const owner = service ? continued(service, kept?.[1].value) : kept?.[1].value;
  if (service) putService(tx, owner!, kept);
  const under = service ? serviceKey(service) : kept?.[0];
  for (const check of checks) registerCheck(tx, checkKey(under, check.id), check, owner);
  return undefined;
}

/** As in Consul, a check that is registered again keeps its status and output. */
function registerCheck(tx: Transaction, key: ByteString, check: Check, owner?: Service): void {
  const former = find(tx, 'check', check.id);
  const kept = former && continues(former[1].value, check) ? former[1].value : undefined;
  if (former !== undefined && kept === undefined) remove(tx, former);
  const { status, output } = kept ?? check;
  const { node, host } = owner ?? kept ?? check;
  putCheck(tx, key, { ...check, status, output, node, host });
}

export const register: Procedure<Registration, ServiceFault | undefined> = {
  ...COMMON,
  id: ProcedureId.Register,
  name: 'consul.register',
  decode: decodeRegister,
  describe: ({ service, checks }) => ({ keys: (service ? [service] : checks).map(({ id }) => id) }),
  run: runRegister,
};

export function encodeReport({ id, status, output }: Report, principal?: Principal): Uint8Array {
  const writer = head(ProcedureId.Report, principal).u8(STATUSES.indexOf(status));
  return writer.byteString(id).byteString(output).take();
}

export const report: Procedure<Report, ServiceFault | undefined> = {
  ...COMMON,
  id: ProcedureId.Report,
  name: 'consul.report',
  decode: whole((reader) => ({
    status: statusAt(reader.u8()),
    id: reader.byteString(),
    output: reader.byteString(),
  })),
  describe: ({ id }) => ({ keys: [plainId(id)] }),
  run(tx, { id, status, output }) {
    const found = findOwn(tx, 'check', id);
    if (!found?.[1].value.ttlMs) return { fault: 'unknown', kind: 'check', id };
    putCheck(tx, found[0], { ...found[1].value, status, output });
    return undefined;
  },
};

export function encodeDeregister({ kind, id }: Removal, principal?: Principal): Uint8Array {
  const writer = head(ProcedureId.Deregister, principal);
  return writer
    .u8(Number(kind === 'check'))
    .byteString(id)
    .take();
}

export const deregister: Procedure<Removal, ServiceFault | undefined> = {
  ...COMMON,
  id: ProcedureId.Deregister,
  name: 'consul.deregister',
  decode: whole((reader) => ({
    kind: readFlag(reader) ? 'check' : 'service',
    id: reader.byteString(),
  })),
  describe: ({ id }) => ({ keys: [plainId(id)] }),
  run(tx, { kind, id }) {
    const found = findOwn(tx, kind, id);
    if (found === undefined) return { fault: 'unknown', kind, id };
    remove(tx, found);
    return undefined;
  },
};
