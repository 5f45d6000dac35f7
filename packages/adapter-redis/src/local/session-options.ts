import type { ByteString, Principal } from '@lockstep/model';
import type { Protocol } from '../wire/reply-writer.ts';
import type { ClientSession } from './client-session.ts';
import type { LockInterest } from './locks/news.ts';
import { logIn } from './login.ts';
import type { TrackingMode } from './tracking.ts';

/** The connection state that decides how commands enter the log. */
export type SessionOptions = Pick<
  ClientSession,
  | ('id' | 'mode' | 'server' | 'protocol' | 'db' | 'name')
  | ('principal' | 'tenant' | 'authenticated' | 'authenticate')
  | ('tracking' | 'caching' | 'setTracking' | 'lockInterest' | 'setLockInterest')
>;

/** A tenant sees only its own connections. */
export function maySee(
  { tenant }: SessionOptions,
  other: ClientSession | undefined,
): other is ClientSession {
  return other !== undefined && (tenant === undefined || other.tenant?.id === tenant.id);
}

/** A copy for a dry run of MULTI's commands: EXEC builds its entry before any of them runs. */
export class TrialOptions implements SessionOptions {
  readonly id: number;
  readonly mode: SessionOptions['mode'];
  readonly server: SessionOptions['server'];
  readonly authenticated: boolean;
  readonly tenant: SessionOptions['tenant'];
  protocol: Protocol;
  db: number;
  name: ByteString = '';
  principal: Principal;
  tracking: TrackingMode | undefined;
  caching: boolean | undefined;
  lockInterest: LockInterest;

  constructor(present: SessionOptions) {
    this.id = present.id;
    this.mode = present.mode;
    this.server = present.server;
    this.authenticated = present.authenticated;
    this.tenant = present.tenant;
    this.protocol = present.protocol;
    this.db = present.db;
    this.principal = present.principal;
    this.tracking = present.tracking;
    this.caching = present.caching;
    this.lockInterest = present.lockInterest;
  }

  authenticate(name: ByteString, password: ByteString): boolean {
    const principal = logIn(this.server, name, password)?.principal;
    this.principal = principal ?? this.principal;
    return principal !== undefined;
  }

  setTracking(mode: TrackingMode | undefined): void {
    this.tracking = mode;
    if (mode === undefined) this.caching = undefined;
  }

  setLockInterest(interest: LockInterest): void {
    this.lockInterest = interest;
  }
}
