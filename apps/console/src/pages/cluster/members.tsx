import type { ClusterView, MemberView } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { formatCount } from '../../text/format.ts';
import { Badge } from '../../widgets/badge.tsx';
import { Text } from '../../widgets/text.tsx';

/** The lag bar is logarithmic, and full at 10^LAG_DIGITS entries. */
const LAG_DIGITS = 5;
const LAG_WARNING = 1000;

interface Props {
  readonly cluster: ClusterView;
  /** The member that reported it no longer answers. */
  readonly isOld: boolean;
}

function Lag({ lag }: { readonly lag: number | undefined }): VNode {
  if (lag === undefined) return <span class="muted">unknown</span>;
  const share = Math.min(1, Math.log10(lag + 1) / LAG_DIGITS);
  return (
    <span class="countdown numeric">
      <span class={lag >= LAG_WARNING ? 'bar warning' : 'bar accent'}>
        <span style={{ transform: `scaleX(${share})` }} />
      </span>
      {formatCount(lag)} {lag === 1 ? 'entry' : 'entries'}
    </span>
  );
}

function Role({ role, reachable, isOld }: MemberView & Pick<Props, 'isOld'>): VNode {
  if (isOld) return <Badge tone="neutral">was {reachable ? role : 'unreachable'}</Badge>;
  if (!reachable) return <Badge tone="error">unreachable</Badge>;
  if (role === 'leader') return <Badge tone="accent">{role}</Badge>;
  return <Badge tone={role === 'candidate' ? 'warning' : 'neutral'}>{role}</Badge>;
}

export const Members = ({ cluster, isOld }: Props): VNode => (
  <ul class="members" aria-label="Members">
    {cluster.members.map((member) => (
      <li key={member.id} class="card">
        <header>
          {!isOld && <span class={member.reachable ? 'dot good' : 'dot error'} />}
          <h2>
            <Text value={member.name} />
          </h2>
          {member.name === cluster.self && (
            <span class="muted small">{isOld ? 'does not answer' : 'this member'}</span>
          )}
          <Role {...member} isOld={isOld} />
        </header>
        <dl class="pairs">
          <dt>Lag</dt>
          <dd>
            <Lag lag={member.lag} />
          </dd>
          <dt>Version</dt>
          <dd>
            <Text value={member.version || 'unknown'} />
          </dd>
          {Object.entries(member.addresses).map(([port, address]) => (
            <div key={port}>
              <dt>
                <Text value={port} />
              </dt>
              <dd class="mono">
                <Text value={address} />
              </dd>
            </div>
          ))}
        </dl>
      </li>
    ))}
  </ul>
);
