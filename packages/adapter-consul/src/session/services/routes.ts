import type { ByteString } from '@lockstep/model';
import type { Status } from '../../state/services/records.ts';
import type { Call } from '../../wire/call.ts';
import type { Context } from '../context.ts';
import * as reads from './reads.ts';
import * as writes from './writes.ts';

type Endpoint = (context: Context, call: Call, rest: ByteString) => void;

const reportAs =
  (status: Status): Endpoint =>
  (context, call, id) =>
    writes.reportCheck(context, call, { id, status, output: call.query.get('note') ?? '' });

const deregister =
  (kind: 'service' | 'check'): Endpoint =>
  (context, call, id) =>
    writes.deregister(context, call, { kind, id });

const get = (path: string, GET: Endpoint) => ({ path: `/v1/${path}`, methods: { GET } });
const put = (path: string, PUT: Endpoint) => ({ path: `/v1/${path}`, methods: { PUT } });
/** A check must not lapse because its client has asked for other work. */
const urgent = (path: string, PUT: Endpoint) => ({ ...put(path, PUT), isUrgent: true as const });

export const SERVICE_ROUTES = [
  urgent('agent/check/pass/', reportAs('passing')),
  urgent('agent/check/warn/', reportAs('warning')),
  urgent('agent/check/fail/', reportAs('critical')),
  urgent('agent/check/update/', writes.updateCheck),
  put('agent/check/register', writes.registerCheck),
  put('agent/check/deregister/', deregister('check')),
  put('agent/service/register', writes.registerService),
  put('agent/service/deregister/', deregister('service')),
  put('agent/service/maintenance/', writes.setMaintenance),
  get('agent/service/', reads.getAgentService),
  get('agent/services', reads.listAgentServices),
  get('agent/checks', reads.listAgentChecks),
  get('catalog/services', reads.listNames),
  get('catalog/service/', reads.listCatalog),
  get('health/service/', reads.listHealth),
  get('health/checks/', reads.listServiceChecks),
  get('health/state/', reads.listChecksInState),
];
