import type { History, HolderOrWaiter } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { type Query, withQuery } from '../../client/requests.ts';
import { useResource } from '../../state/resource.ts';
import { setParams, useRoute } from '../../state/route.ts';
import { inputTime } from '../../text/time.ts';
import { Flag } from '../../widgets/flag.tsx';
import { MissingMembers } from '../../widgets/missing-members.tsx';
import { Pager } from '../../widgets/pager.tsx';
import { Failure, Loading } from '../../widgets/placeholder.tsx';
import { TimelineChart } from './timeline-chart.tsx';

const REFRESH_MS = 3000;
const HOLDS_MAX = 12;
const WAITERS_MAX = 5;

/** Removes the timeline's parameters from the route. */
export const NO_TIMELINE = {
  past: undefined,
  until: undefined,
  lost: undefined,
  before: undefined,
};

const showUntil = (time: string | number): void =>
  setParams({ until: new Date(time).getTime() || undefined, before: undefined }, 'push');

/** A final star stands for any rest of the name. */
export const namesIn = (pattern: string | undefined): Query =>
  pattern?.endsWith('*') ? { prefix: pattern.slice(0, -1) } : { name: pattern };

interface Props {
  /** Without these, it shows the holds of all protocols or names. */
  readonly protocol?: string;
  readonly name: string | undefined;
  readonly waiters?: readonly HolderOrWaiter[];
}

/** The journal's newest holds, up to a time that the user can choose. */
export function Timeline({ protocol, name, waiters = [] }: Props): VNode {
  const { until, lost, before } = useRoute().params;
  const locks = protocol ? { name } : namesIn(name);
  const path = withQuery('history', { protocol, ...locks, until, lost, before, limit: HOLDS_MAX });
  const { data: history, error } = useResource<History>(path, { everyMs: REFRESH_MS });
  const next = history?.next;
  return (
    <section aria-label="Timeline">
      <div class="section-header">
        <h3>Timeline</h3>
        <Flag
          param="lost"
          resets="before"
          label="Only losses"
          title="Holds that their holder did not release"
        />
      </div>
      <div class="timeline-controls">
        <label class="muted small">
          Up to{' '}
          <input
            key={until}
            type="datetime-local"
            step={1}
            defaultValue={inputTime(Number(until))}
            onBlur={({ currentTarget: input }) =>
              input.value !== input.defaultValue && showUntil(input.value)
            }
            onKeyDown={({ key, currentTarget }) =>
              key === 'Enter' && showUntil(currentTarget.value)
            }
          />
        </label>
        <Pager
          newest="Now"
          onEarlier={next === undefined ? undefined : () => setParams({ before: next }, 'push')}
          onNewest={(until ?? before) === undefined ? undefined : () => showUntil('')}
        />
      </div>
      {error && <Failure error={error} />}
      {!history && !error && <Loading what="the timeline" />}
      <MissingMembers missing={history?.missing} title="Some records may be missing" />
      {history && (
        <TimelineChart
          history={history}
          waiters={until || lost || before ? [] : waiters.slice(0, WAITERS_MAX)}
          namesLocks={protocol === undefined}
        />
      )}
    </section>
  );
}
