import type { ClusterView } from '@lockstep/admin/api';
import type { ComponentChildren, VNode } from 'preact';
import { live, useCluster } from '../state/live.ts';
import { linkTo, useRoute } from '../state/route.ts';
import { useStore } from '../state/store.ts';
import { sentence } from '../text/format.ts';
import { formatTime } from '../text/time.ts';
import { Icon } from '../widgets/icon.tsx';
import { Message, Text } from '../widgets/text.tsx';
import { WorkLink } from '../widgets/work-link.tsx';

const banner = (tone: 'warning' | 'error', title: string, text: ComponentChildren): VNode => (
  <div class={`banner notice ${tone}`} role="alert">
    <Icon name="warning" />
    <p>
      <strong>
        <Message text={title} />
      </strong>{' '}
      {text}
    </p>
  </div>
);

/** The console at a published admin address, which has a scheme only if it uses TLS. */
function consoleAt(addresses: string | undefined): string | undefined {
  const address = addresses?.split(',')[0] ?? '';
  const url = /^https?:\/\//.test(address) ? address : `http://${address}`;
  return URL.canParse(url) ? new URL(url).origin : undefined;
}

/** Links to the same view at the other members. The page itself never contacts them. */
function OtherMembers({ cluster }: { readonly cluster: ClusterView }): VNode | null {
  const { page, params } = useRoute();
  const links = cluster.members.flatMap(({ name, addresses }) => {
    const origin = name === cluster.self ? undefined : consoleAt(addresses.admin);
    if (origin === undefined) return [];
    return (
      <a key={name} class="member-link" href={`${origin}/${linkTo(page, params)}`}>
        <Text value={name} />
      </a>
    );
  });
  return links.length === 0 ? null : <>Open this view at another member:{links}</>;
}

/** Shows the most urgent problem: a lost connection, no quorum, or an alarm. */
export function Banner({ showsAlarms }: { readonly showsAlarms: boolean }): VNode | null {
  const connection = useStore(live.connection).value;
  const cluster = useCluster();
  if (connection === 'disconnected') {
    const text = cluster && (
      <>
        You see the state of {formatTime(cluster.at)}. <OtherMembers cluster={cluster} />
      </>
    );
    return banner('error', `No connection to ${cluster?.self ?? 'this member'}. Retrying.`, text);
  }
  if (cluster === undefined) return null;
  const remedy = showsAlarms && <a href={linkTo('cluster')}>See what to do</a>;
  if (!cluster.quorum) {
    const text = (
      <>This member cannot grant or release locks, and what you see may be out of date. {remedy}</>
    );
    return banner('error', 'No quorum.', text);
  }
  const alarm = cluster.alarms.find(({ level }) => level === 'error') ?? cluster.alarms[0];
  if (alarm === undefined || !showsAlarms) return null;
  const links = (
    <>
      {remedy} <WorkLink id={alarm.id} />
    </>
  );
  return banner(alarm.level, sentence(alarm.reason), links);
}
