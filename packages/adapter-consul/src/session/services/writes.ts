// The endpoints under agent/ that register, report and remove.
import { type ByteString, printable } from '@lockstep/model';
import {
  addressOf,
  CHECKS_MAX,
  encodeDeregister,
  encodeRegister,
  encodeReport,
  type Registration,
  type Removal,
  type Report,
  type ServiceFault,
} from '../../procedures/services.ts';
import { plainId } from '../../state/machines.ts';
import { findOwn } from '../../state/services/pinning.ts';
import { type Check, MAINTENANCE, STATUSES, type Status } from '../../state/services/records.ts';
import { type Call, type Reply, textReply } from '../../wire/call.ts';
import { failureReply, RequestError } from '../../wire/errors.ts';
import { bytesOf, JsonFields, parseJson, quoted } from '../../wire/json.ts';
import { switchOf } from '../../wire/switch.ts';
import { type Context, originOf, ownId, tenantFor } from '../context.ts';
import { submit } from '../submit.ts';
import { checkRegistration } from '../tenant-rules.ts';
import { bounded, parseCheck, parseService } from './registration.ts';

const DONE: Reply = { status: 200, headers: [], body: '' };
const OUTPUT_BYTES_MAX = 4096;
const LOGGED_BYTES_MAX = 500;

function refusalReply({ fault, kind, id, holder }: ServiceFault): Reply {
  const name = quoted(plainId(id));
  if (fault === 'too-many-checks') {
    return textReply(400, `A service has at most ${CHECKS_MAX} checks. Deregister one of ${name}.`);
  }
  if (holder !== undefined) {
    const isAttached = holder.kind === 'check' && holder.serviceId !== '';
    const where = isAttached ? 'for another service' : `at ${quoted(addressOf(holder))}`;
    const step = 'Give each instance behind one address its own ID, or deregister the other one.';
    return textReply(409, `The ${kind} ID ${name} is live ${where}. ${step}`);
  }
  if (kind === 'service') return textReply(404, `ServiceID ${name} does not exist`);
  // Clients register again after the 404 of current Consul, or after the words of older versions.
  return textReply(404, `Unknown check ID ${name}. CheckID ${name} does not have associated TTL`);
}

function decoded<T>({ body }: Call, parse: (json: unknown) => T): T {
  try {
    return parse(parseJson(body));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new RequestError(400, `Request decode failed: ${error.message}`);
  }
}

/** Refusals are logged, because Spring Cloud Consul ignores them. */
function register(context: Context, call: Call, read: () => Registration): void {
  const origin = originOf(context, call);
  const refused = (reply: Reply): void => {
    const why = printable(String(reply.body).slice(0, LOGGED_BYTES_MAX));
    context.logRefusal?.(`Refused a Consul registration from ${origin.host}: ${why}`);
    call.reply(reply);
  };
  try {
    const asked = read();
    const tenant = tenantFor(context, call);
    if (tenant !== undefined) checkRegistration(context, tenant, asked);
    submit<ServiceFault | undefined>(context, call, {
      kind: 'consul.register',
      encode: (principal) => encodeRegister(asked, principal),
      applied: (refusal) => (refusal ? refused(refusalReply(refusal)) : call.reply(DONE)),
      refused,
    });
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    refused(error.reply);
  }
}

export function registerService(context: Context, call: Call): void {
  register(context, call, () => ({
    ...decoded(call, (json) => parseService(json, originOf(context, call))),
    replacesChecks: switchOf(call.query, 'replace-existing-checks'),
  }));
}

export function registerCheck(context: Context, call: Call): void {
  register(context, call, () => decoded(call, (json) => parseCheck(json, originOf(context, call))));
}

/** An unknown id is no error, so a client may repeat the request. */
export function deregister(context: Context, call: Call, removal: Removal): void {
  if (removal.id === '') throw new RequestError(400, `Missing ${removal.kind} ID`);
  const id = ownId(context, call, removal.id);
  submit(context, call, {
    kind: 'consul.deregister',
    encode: (principal) => encodeDeregister({ ...removal, id }, principal),
    applied: () => call.reply(DONE),
  });
}

export function setMaintenance(context: Context, call: Call, serviceId: ByteString): void {
  const { query } = call;
  if (serviceId === '') throw new RequestError(400, 'Missing service ID');
  if (!query.get('enable')) throw new RequestError(400, 'Missing value for enable');
  const id = MAINTENANCE + serviceId;
  const notes = bounded(query.get('reason') ?? '', 'The reason');
  const names = { id, name: 'Service Maintenance Mode', serviceId, notes, output: '' };
  const state = { status: 'critical', ttlMs: 0, deregisterMs: 0 } as const;
  const check: Check = { kind: 'check', ...originOf(context, call), ...names, ...state };
  if (switchOf(query, 'enable')) register(context, call, () => ({ checks: [check] }));
  else deregister(context, call, { kind: 'check', id });
}

export function updateCheck(context: Context, call: Call, id: ByteString): void {
  const [status, output] = decoded(call, (json) => {
    const fields = new JsonFields(json, 'an update');
    return [fields.text('Status') ?? '', fields.text('Output') ?? ''] as [Status, string];
  });
  if (!STATUSES.includes(status)) throw new RequestError(400, `Invalid check status: '${status}'`);
  reportCheck(context, call, { id, status, output: bytesOf(output) });
}

function shortened(output: ByteString): ByteString {
  if (output.length <= OUTPUT_BYTES_MAX) return output;
  const kept = output.slice(0, OUTPUT_BYTES_MAX);
  return `${kept} ... (captured ${OUTPUT_BYTES_MAX} of ${output.length} bytes)`;
}

/** A report that changes nothing only renews the check's lease, and is no command. */
export function reportCheck(context: Context, call: Call, given: Report): void {
  const { replica } = context;
  const asked = { ...given, id: ownId(context, call, given.id), output: shortened(given.output) };
  const leaseIfSame = (): number | undefined => {
    const [, record] = findOwn(replica.state, 'check', asked.id) ?? [];
    if (record?.value.status !== asked.status || record.value.output !== asked.output) return;
    const lease = replica.state.lease(record.lease);
    return tenantFor(context, call)?.owns(lease) === false ? undefined : lease?.handle;
  };
  const write = (): void =>
    submit<ServiceFault | undefined>(context, call, {
      kind: 'consul.report',
      encode: (principal) => encodeReport(asked, principal),
      applied: (refusal) => call.reply(refusal ? refusalReply(refusal) : DONE),
    });
  const lease = leaseIfSame();
  if (lease === undefined) write();
  else {
    call.renews?.(lease);
    replica.renew(lease, {
      // This member may have been behind. Now it has applied all that preceded the request.
      renewed: (isAlive) => (isAlive && leaseIfSame() === lease ? call.reply(DONE) : write()),
      failed: (error) => call.reply(failureReply(error)),
    });
  }
}
