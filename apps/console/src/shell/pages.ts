import type { FunctionComponent } from 'preact';
import { ClientsPage } from '../pages/clients/clients-page.tsx';
import { ClusterPage } from '../pages/cluster/cluster-page.tsx';
import { EventsPage } from '../pages/events/events-page.tsx';
import { KeysPage } from '../pages/keys/keys-page.tsx';
import { LocksPage } from '../pages/locks/locks-page.tsx';
import { SessionsPage } from '../pages/sessions/sessions-page.tsx';
import { TenantsPage } from '../pages/tenants/tenants-page.tsx';
import { WorkPage } from '../pages/work/work-page.tsx';
import type { IconName } from '../widgets/icon.tsx';

export interface Page {
  /** Its name in the URL. */
  readonly id: string;
  readonly title: string;
  readonly icon: IconName;
  readonly Content: FunctionComponent;
  /** It shows what the member itself sees, which stays true without a quorum. */
  readonly needsNoQuorum?: true;
}

export const PAGES: readonly Page[] = [
  { id: 'locks', title: 'Locks', icon: 'lock', Content: LocksPage },
  { id: 'cluster', title: 'Cluster', icon: 'cluster', Content: ClusterPage, needsNoQuorum: true },
  { id: 'keys', title: 'Keys', icon: 'keys', Content: KeysPage },
  { id: 'sessions', title: 'Sessions', icon: 'clock', Content: SessionsPage },
  { id: 'events', title: 'Events', icon: 'pulse', Content: EventsPage, needsNoQuorum: true },
  { id: 'clients', title: 'Clients', icon: 'client', Content: ClientsPage },
  { id: 'tenants', title: 'Tenants', icon: 'tenant', Content: TenantsPage },
  { id: 'jobs', title: 'Jobs', icon: 'play', Content: WorkPage },
];
