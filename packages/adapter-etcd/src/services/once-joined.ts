import type { EtcdServer } from '../local/server.ts';
import * as api from '../wire/api.ts';
import type { RpcError, ServerStreamHandler, StreamHandler, UnaryHandler } from '../wire/call.ts';
import type { Route } from '../wire/route.ts';
import { holdStream } from './held-stream.ts';

/**
 * Delays a route until a new member has caught up, as in etcd. The member's empty state would
 * report revision 1, and that authentication is off.
 */
export function onceJoined(server: EtcdServer, route: Route): Route {
  const { replica } = server;
  if (route.always && route.rpc !== api.MAINTENANCE.status) return route;
  if (route.kind === 'unary') {
    const later: UnaryHandler<unknown, unknown> = (request, call, done) =>
      server.readIndex(() => route.handler(request, call, done), done);
    const handler: UnaryHandler<unknown, unknown> = (request, call, done) =>
      (replica.joined ? route.handler : later)(request, call, done);
    return { ...route, handler };
  }
  if (route.kind === 'server-stream') {
    const handler: ServerStreamHandler<unknown, unknown> = (request, call) => {
      const failed = (error: RpcError): void => call.end(error);
      if (replica.joined) route.handler(request, call);
      else server.readIndex(() => route.handler(request, call), failed);
    };
    return { ...route, handler };
  }
  const handler: StreamHandler<unknown, unknown> = (call) => {
    if (replica.joined) route.handler(call);
    else server.readIndex(holdStream(call, route.handler), (error) => call.end(error));
  };
  return { ...route, handler };
}
