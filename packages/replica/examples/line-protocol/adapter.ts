import type { Socket } from 'node:net';
import { listen } from '@lockstep/listener';
import type { Adapter, Replica, RequestMeter } from '@lockstep/replica';
import type { LockRow } from '@lockstep/state-machine';
import { LOCKS, lineExtension } from './procedures.ts';
import { Session } from './session.ts';

export interface LineOptions {
  readonly replica: Replica;
  /** `host:port` to listen on. */
  readonly address: string;
  readonly meter?: RequestMeter;
}

export const lineAdapter: Adapter<LineOptions> = {
  name: 'line',
  extension: lineExtension,

  open({ replica, address, meter }, done) {
    const sessions = new Map<Socket, Session>();
    const accept = (socket: Socket): void => {
      sessions.set(socket, new Session(replica, socket, meter));
      socket.on('close', () => sessions.delete(socket));
    };
    listen({ address, flag: '--listen-line' }, accept, (error, listener) => {
      if (listener === undefined) return done(error);
      return done(undefined, {
        counts: () => ({ connections: sessions.size }),
        drain(drained) {
          listener.close(drained);
          for (const session of sessions.values()) session.end();
        },
        close(closed) {
          listener.close(closed);
          for (const socket of sessions.keys()) socket.destroy();
        },
      });
    });
  },

  listLocks(state, clusterMs) {
    const rows: LockRow[] = [];
    state.range(LOCKS, '', undefined, (name, { value: holder, token, deadline }) => {
      const leaseMsLeft = Math.max(0, deadline - clusterMs);
      rows.push({ door: 'line', name, holder, token, leaseMsLeft, waiters: 0 });
      return true;
    });
    return rows;
  },
};
