import {
  bind,
  createHttpServer,
  HttpRules,
  isFromForeignPage,
  type Listener,
  UNKNOWN_HOST,
} from '@lockstep/listener';
import type { LockstepError, Sliced } from '@lockstep/model';
import type { ZookeeperServerOptions } from '../local/settings.ts';
import type { Server } from '../session/server.ts';
import { ADMIN_COMMANDS, beginCommand } from './admin-commands.ts';
import { metricFamilies } from './measures.ts';
import { prometheusText } from './prometheus.ts';
import { runtimeFamilies } from './runtime-measures.ts';

const PREFIX = '/commands';
const METRICS = '/metrics';
const TENANT_SAMPLES = /^.*[{,]tenant=".*\n/gm;
const PLAIN = 'text/plain; version=0.0.4; charset=utf-8';

/**
 * Serves AdminServer's commands under `/commands`, and `/metrics` for Prometheus, on each address.
 * Only GET is accepted, and no command changes data. If one address fails, all servers are closed.
 */
export function startAdminServers(
  server: Server,
  { adminAddresses: addresses = [], adminCredentials: tls }: ZookeeperServerOptions,
  done: (error: LockstepError | undefined, servers: readonly Listener[]) => void,
): void {
  const servers: Listener[] = [];
  const next = (): void => {
    const address = addresses[servers.length];
    if (address === undefined) {
      done(undefined, servers);
      return;
    }
    const { host, port, hosts = ['*'] } = address;
    const rules = new HttpRules({ corsOrigins: [], hosts });
    const http = createHttpServer({ requestTimeout: 10_000 }, tls, (request, response) => {
      const [path = '/', query] = (request.url ?? '/').split('?');
      const send = ({ status, type, text }: Page): void => {
        response.writeHead(status, { 'content-type': type });
        const sendChunks = (chunks: readonly Buffer[]): void => {
          for (const chunk of chunks) response.write(chunk);
          response.end('\n');
        };
        if (typeof text === 'string') response.end(text);
        else server.slicer.run(text, sendChunks, () => response.destroyed);
      };
      if (request.method === 'GET' && path === METRICS) void metricsPage(server).then(send);
      else if (!rules.knowsHost(request)) send(FOREIGN_HOST);
      // Some commands reset counters, and a page can send a GET without a preflight.
      else if (path.startsWith(`${PREFIX}/`) && isFromForeignPage(request)) send(FOREIGN_PAGE);
      else send(answer(server, request.method, path, query));
    });
    const endpoint = host.includes(':') ? `[${host}]:${port}` : `${host || '[::]'}:${port}`;
    bind(http, { address: endpoint, flag: 'admin.serverPort' }, (error, listener) => {
      if (listener === undefined) {
        for (const open of servers) open.close(() => {});
        done(error, []);
        return;
      }
      servers.push(listener);
      next();
    });
  };
  next();
}

interface Page {
  readonly status: number;
  readonly type: string;
  readonly text: string | Sliced<Buffer[]>;
}

async function metricsPage(server: Server): Promise<Page> {
  const own = metricFamilies(server);
  const member = await server.settings.memberMetrics?.().catch(() => undefined);
  const runtime = member === undefined ? [] : runtimeFamilies(member);
  const text = await prometheusText([...own, ...runtime]);
  const shown = server.gate.requiresLogin ? member?.replace(TENANT_SAMPLES, '') : member;
  return { status: 200, type: PLAIN, text: text + (shown ?? '') };
}

const FOREIGN_HOST: Page = { status: 421, type: 'text/plain', text: UNKNOWN_HOST };

const FOREIGN_PAGE: Page = {
  status: 403,
  type: 'text/plain',
  text: 'requests from web pages of another origin are refused\n',
};

function answer(server: Server, method: string | undefined, path: string, query?: string): Page {
  if (method !== 'GET') return { status: 405, type: PLAIN, text: 'method not allowed; use GET\n' };
  if (path === PREFIX || path === `${PREFIX}/`) {
    return { status: 200, type: 'text/html;charset=utf-8', text: INDEX };
  }
  if (!path.startsWith(`${PREFIX}/`)) {
    return {
      status: 404,
      type: PLAIN,
      text: `not found; available paths: ${PREFIX} and ${METRICS}\n`,
    };
  }
  const name = path.slice(PREFIX.length + 1);
  const text = beginCommand(name, server, new URLSearchParams(query));
  return {
    status: 200,
    type: 'application/json',
    text: typeof text === 'string' ? `${text}\n` : text,
  };
}

const INDEX = [...ADMIN_COMMANDS.keys()]
  .map((name) => `<a href="${PREFIX}/${name}">${name}</a>\n<br/>\n`)
  .join('');
