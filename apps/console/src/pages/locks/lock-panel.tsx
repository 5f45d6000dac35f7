import type { LockDetail, LockId } from '@lockstep/admin/api';
import { abbreviated } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { withQuery } from '../../client/requests.ts';
import { live } from '../../state/live.ts';
import { useResource } from '../../state/resource.ts';
import { setParams } from '../../state/route.ts';
import { useStore } from '../../state/store.ts';
import { MissingMembers } from '../../widgets/missing-members.tsx';
import { Panel } from '../../widgets/panel.tsx';
import { Failure, Loading } from '../../widgets/placeholder.tsx';
import { Holders } from './holders.tsx';
import { LockHistory } from './lock-history.tsx';
import { LockOutlook } from './lock-outlook.tsx';
import { Queue } from './queue.tsx';
import { type Release, ReleaseDialog } from './release-dialog.tsx';
import { NO_TIMELINE, Timeline } from './timeline.tsx';

const REFRESH_MS = 1000;
/** A request's head has 16 KiB. An abbreviation is shorter, but finds only a held lock. */
const PATH_LENGTH_MAX = 8000;

const close = (): void =>
  setParams({ ...NO_TIMELINE, protocol: undefined, name: undefined }, 'push');

export function LockPanel({ protocol, name }: LockId): VNode {
  const row = useStore(live).locks.get({ protocol, name });
  // Fixed when the dialog opens, so that it cannot release a later holder.
  const [release, setRelease] = useState<Release>();
  const [releases, setReleases] = useState(0);
  const whole = withQuery('lock', { protocol, name });
  const path =
    whole.length <= PATH_LENGTH_MAX
      ? whole
      : withQuery('lock', { protocol, name: abbreviated(name) });
  const refresh = { everyMs: REFRESH_MS, version: releases };
  const { data: detail, error, receivedAt } = useResource<LockDetail>(path, refresh);
  const waiters = [...(detail?.queue ?? []), ...(detail?.unqueued ?? [])];
  return (
    <Panel kind="Lock" protocol={protocol} name={name} onClose={close}>
      {error && <Failure error={error} />}
      {!detail && row && row.lock.token !== 0 && (
        // The details need a quorum, but the table still has the last known holder.
        <Holders
          protocol={protocol}
          holders={[{ ...row.lock, owner: row.lock.holder }]}
          receivedAt={row.receivedAt}
        />
      )}
      {!detail && !error && <Loading what="the queue and the history" />}
      {detail && (
        <>
          <LockOutlook detail={detail} row={row} receivedAt={receivedAt} />
          <MissingMembers missing={detail.missing} />
          <Holders
            protocol={protocol}
            holders={detail.holders}
            receivedAt={receivedAt}
            onRelease={(token) => setRelease({ detail, token })}
          />
          {waiters.length > 0 && <Queue detail={detail} />}
        </>
      )}
      <Timeline protocol={protocol} name={name} waiters={waiters} />
      {detail && <LockHistory detail={detail} />}
      {release && (
        <ReleaseDialog
          {...release}
          onClose={() => {
            setRelease(undefined);
            setReleases(releases + 1);
          }}
        />
      )}
    </Panel>
  );
}
