import type { ByteString, Principal } from '@lockstep/model';
import type { Protocol } from '../wire/reply-writer.ts';
import type { DoorSession } from './door-session.ts';
import type { LockInterest } from './lock-news.ts';
import { logIn } from './login.ts';
import type { TrackingMode } from './tracking.ts';

/** The connection state that decides how commands enter the log. */
export type Standing = Pick<
  DoorSession,
  | ('id' | 'face' | 'door' | 'protocol' | 'db' | 'name')
  | ('principal' | 'authenticated' | 'authenticate')
  | ('tracking' | 'caching' | 'setTracking' | 'lockInterest' | 'setLockInterest')
>;

/** A copy for a dry run of MULTI's commands: EXEC builds its entry before any of them runs. */
export class TrialStanding implements Standing {
  readonly id: number;
  readonly face: Standing['face'];
  readonly door: Standing['door'];
  readonly authenticated: boolean;
  protocol: Protocol;
  db: number;
  name: ByteString = '';
  principal: Principal;
  tracking: TrackingMode | undefined;
  caching: boolean | undefined;
  lockInterest: LockInterest;

  constructor(present: Standing) {
    this.id = present.id;
    this.face = present.face;
    this.door = present.door;
    this.authenticated = present.authenticated;
    this.protocol = present.protocol;
    this.db = present.db;
    this.principal = present.principal;
    this.tracking = present.tracking;
    this.caching = present.caching;
    this.lockInterest = present.lockInterest;
  }

  authenticate(name: ByteString, password: ByteString): boolean {
    const principal = logIn(this.door, name, password);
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
