import type { LockRequest, LockResponse, UnlockRequest, UnlockResponse } from '../gen/v3lock.ts';
import type { EtcdServer } from '../local/server.ts';
import { type Call, type Done, rpcError } from '../wire/call.ts';
import type { KvService } from './kv.ts';
import type { LeaseService } from './lease.ts';
import { QueueEntry } from './queue-entry.ts';
import { keyBytes } from './replies.ts';

/** The Lock service: a mutex for clients that have no recipe of their own. */
export class LockService {
  readonly #server: EtcdServer;
  readonly #kv: KvService;
  readonly #leases: LeaseService;

  constructor(server: EtcdServer, kv: KvService, leases: LeaseService) {
    this.#server = server;
    this.#kv = kv;
    this.#leases = leases;
  }

  lock(request: LockRequest, call: Call, done: Done<LockResponse>): void {
    const name = request.name.toString('latin1');
    this.#leases.session(request.lease, call, done, (leaseId) => {
      const contender = { name, leaseId, value: Buffer.alloc(0), proclaims: false };
      new QueueEntry(this.#server, contender, call, (error, held) => {
        if (error !== undefined) done(error);
        else done(undefined, { header: this.#server.header(), key: keyBytes(held!.key) });
      });
    });
  }

  /** Unlocking succeeds even if the lock is not held. */
  unlock(request: UnlockRequest, call: Call, done: Done<UnlockResponse>): void {
    if (request.key.length === 0) {
      done(rpcError('KEY_NOT_PROVIDED'));
      return;
    }
    const remove = { key: request.key, rangeEnd: Buffer.alloc(0), prevKv: false };
    this.#kv.deleteRange(remove, call, (error, response) => {
      if (error !== undefined) done(error);
      else done(undefined, { header: response!.header });
    });
  }
}
