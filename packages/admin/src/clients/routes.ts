import { isIP } from 'node:net';
import type { Replica } from '@lockstep/replica';
import type { ClientList, CloseClientsReply } from '../api.ts';
import { reasonOf } from '../audit.ts';
import { wholeNumber } from '../replica-calls.ts';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import { sendSliced } from '../send.ts';
import { ADMIN, clientOf } from './admin-client.ts';
import type { ClientMonitor } from './client-monitor.ts';
import { canonicalHost, idOf } from './identity.ts';
import type { CloseQuestion } from './own-clients.ts';

const LIMIT_DEFAULT = 100;
const LIMIT_MAX = 2000;

export function clientRoutes(
  replica: Replica,
  monitor: ClientMonitor,
  adapters: readonly { readonly name: string }[],
): ApiRoute[] {
  const protocols = [...adapters.map(({ name }) => name), ADMIN];

  function protocolOf(given: unknown): string | undefined {
    if ((given ?? '') === '') return undefined;
    if (typeof given === 'string' && protocols.includes(given)) return given;
    const shown = typeof given === 'string' ? ` '${given}'` : '';
    throw new ApiError(400, `there is no protocol${shown}`, `use one of ${protocols.join(', ')}`);
  }

  function list({ query, tenant }: ApiCall): Promise<ClientList> {
    return monitor.list({
      protocol: protocolOf(query.get('protocol')),
      tenant: tenant?.rights().name,
      search: (query.get('search') ?? '').trim().toLowerCase(),
      limit: Math.min(wholeNumber('limit', query.get('limit')) ?? LIMIT_DEFAULT, LIMIT_MAX),
    });
  }

  async function close({ body, request, audit }: ApiCall): Promise<CloseClientsReply> {
    const target = targetOf(body.client);
    const protocol = protocolOf(body.protocol);
    const caller = clientOf(request.socket);
    const except = caller && idOf(replica, caller);
    const { answers, missing } = await monitor.closeClients({ ...target, protocol, except });
    const closed = answers.reduce((total, count) => total + count, 0);
    // One id or port names one connection, so no other member matters once it is closed.
    const isDone = closed > 0 && (target.id ?? target.port) !== undefined;
    const unsure = isDone ? [] : missing;
    if (closed === 0 && unsure.length === 0) {
      const error = `no open connection matches '${body.client}'`;
      throw new ApiError(404, error, '`lockstep clients` lists them');
    }
    audit({
      action: 'close clients',
      subject: `${protocol ? `${protocol} ` : ''}${body.client} (${closed} closed)`,
      reason: reasonOf(body.reason),
      ...(unsure.length > 0 && { outcome: 'unknown' }),
    });
    return { closed, missing: unsure };
  }

  return [
    {
      method: 'GET',
      path: '/api/clients',
      tenants: true,
      answer: async (call) => sendSliced(call.response, await list(call)),
    },
    { method: 'POST', path: '/api/clients/close', answer: close },
  ];
}

function targetOf(given: unknown): CloseQuestion {
  const text = typeof given === 'string' ? given.trim() : '';
  if (/^\d+-\d+-\d+$/.test(text)) return { id: text };
  if (text.startsWith('/') || isIP(text) !== 0) return { host: canonicalHost(text) };
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = bracketed ?? plain ?? '';
  if (isIP(host) !== 0) return { host: canonicalHost(host), ...(port && { port: Number(port) }) };
  const error = 'the client must be an id, an IP address, or an IP address with a port';
  throw new ApiError(400, error, '`lockstep clients` shows both; host names are not resolved');
}
