import type { History, HolderOrWaiter } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { withQuery } from '../../client/requests.ts';
import { useResource } from '../../state/resource.ts';
import { setParams, useRoute } from '../../state/route.ts';
import { Flag } from '../../widgets/flag.tsx';
import { MissingMembers } from '../../widgets/missing-members.tsx';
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

/** As a `datetime-local` input wants it. */
function localTime(ms: string | undefined): string {
  const date = new Date(Number(ms));
  const shifted = new Date(date.getTime() - 60_000 * date.getTimezoneOffset());
  return shifted.toJSON()?.slice(0, 19) ?? '';
}

const showUntil = (time: string | number): void =>
  setParams({ until: new Date(time).getTime() || undefined, before: undefined }, 'push');

interface Props {
  /** Without these, it shows the holds of all protocols or names. */
  readonly protocol?: string;
  readonly name: string | undefined;
  readonly waiters?: readonly HolderOrWaiter[];
}

/** The journal's newest holds, up to a time that the user can choose. */
export function Timeline({ protocol, name, waiters = [] }: Props): VNode {
  const { until, lost, before } = useRoute().params;
  const locks = !protocol && name?.endsWith('*') ? { prefix: name.slice(0, -1) } : { name };
  const path = withQuery('history', { protocol, ...locks, until, lost, before, limit: HOLDS_MAX });
  const { data: history, error } = useResource<History>(path, { everyMs: REFRESH_MS });
  return (
    <section aria-label="Timeline">
      <div class="section-header">
        <h3>Timeline</h3>
        <Flag param="lost" label="Only losses" title="Holds that their holder did not release" />
      </div>
      <div class="timeline-controls">
        <label class="muted small">
          Up to{' '}
          <input
            key={until}
            type="datetime-local"
            step={1}
            defaultValue={localTime(until)}
            onBlur={({ currentTarget: input }) =>
              input.value !== input.defaultValue && showUntil(input.value)
            }
            onKeyDown={({ key, currentTarget }) => key === 'Enter' && currentTarget.blur()}
          />
        </label>
        {history?.next !== undefined && (
          <button
            type="button"
            class="button"
            onClick={() => setParams({ before: history.next }, 'push')}
          >
            Earlier
          </button>
        )}
        {(until ?? before) !== undefined && (
          <button type="button" class="button" onClick={() => showUntil('')}>
            Now
          </button>
        )}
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
