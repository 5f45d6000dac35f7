// What the code that handles a request sees of its session and server. `Session` and `Server`
// import that code, and document these members.
import type { LimitName } from '@lockstep/listener';
import type { LeaseHandle, Revision } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import type { TenantGate } from '@lockstep/tenants';
import type { ServerSettings } from '../local/settings.ts';
import type { Watcher, Watches } from '../local/watches.ts';
import type { Identity } from '../state/acl.ts';
import type { FrameWriter } from '../wire/jute.ts';
import type { AwaitedLogins } from './awaited-logins.ts';
import type { Output, OutputOwner, OutputServer } from './output.ts';

export interface ServerContext extends OutputServer {
  readonly settings: ServerSettings;
  readonly state: StateView;
  readonly zxid: Revision;
  readonly watches: Watches;
  readonly gate: TenantGate;
  readonly barredSessions: Set<LeaseHandle>;
  readonly awaitedLogins: AwaitedLogins;
}

export interface SessionContext extends OutputOwner, Watcher {
  readonly server: ServerContext;
  readonly output: Output;
  readonly frames: FrameWriter;
  readonly lease: LeaseHandle;
  readonly timeoutMs: number;
  readonly isOver: boolean;
  readonly identities: readonly Identity[];
  readonly readOnly: boolean;
  readonly isUnproven: boolean;
  countSent(): void;
  resume(): void;
  finish(): void;
  closeAtLimit(limit: LimitName): void;
}
