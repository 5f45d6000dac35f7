import type { DrainView } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { linkTo } from '../../state/route.ts';
import { formatCount, plural } from '../../text/format.ts';
import { Name, Text } from '../../widgets/text.tsx';
import { Time } from '../../widgets/time.tsx';
import { type Look, StateBadge } from './badges.tsx';
import { UndrainDialog } from './drain-dialogs.tsx';
import { WorkButton } from './work-dialog.tsx';

const HELD_SHOWN = 10;

function lookOf({ matches, jobs, groups }: DrainView): Look {
  if (jobs.length + groups.length > 0) return ['warning', 'clock', 'draining'];
  return matches > 0 ? ['good', 'check', 'drained'] : ['neutral', 'client', 'no live instance'];
}

function Drain({ drain }: { readonly drain: DrainView }): VNode {
  const { who, prefix, reason, by, at, jobs, groups } = drain;
  const held = [
    ...jobs.map((name) => ({ name, show: undefined, what: 'A run' })),
    ...groups.map(({ name, held }) => ({ name, show: 'groups', what: plural(held, 'partition') })),
  ];
  return (
    <li class="card">
      <div class="section-header">
        <h2>
          <Name value={who} /> <StateBadge look={lookOf(drain)} />
        </h2>
        <WorkButton dialog={<UndrainDialog drain={drain} />} isGentle>
          Let back…
        </WorkButton>
      </div>
      <dl class="pairs">
        <dt>Reason</dt>
        <dd>{reason ? <Text value={reason} verbatim /> : 'none given'}</dd>
        <dt>Since</dt>
        <dd>
          <Time at={at} />, by <Text value={by} />
        </dd>
        <dt>Applies to</dt>
        <dd>
          {prefix ? 'the jobs and groups under ' : 'all jobs and groups'}
          <Name value={prefix} />
        </dd>
        <dt>Still holds</dt>
        <dd>
          {held.length === 0 && 'nothing'}
          {held.slice(0, HELD_SHOWN).map(({ name, show, what }) => (
            <p key={`${show} ${name}`}>
              {what} of{' '}
              <a href={linkTo('jobs', { show, name })}>
                <Name value={name} />
              </a>
            </p>
          ))}
          {held.length > HELD_SHOWN && `and ${formatCount(held.length - HELD_SHOWN)} more`}
        </dd>
      </dl>
    </li>
  );
}

export const DrainList = ({ drains }: { readonly drains: readonly DrainView[] }): VNode => (
  <ul class="drains" aria-label="Drains">
    {drains.map((drain) => (
      <Drain key={JSON.stringify([drain.prefix, drain.who])} drain={drain} />
    ))}
  </ul>
);
