import type { LockDetail, LockId } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { withQuery } from '../../client/requests.ts';
import { live } from '../../state/live.ts';
import { useResource } from '../../state/resource.ts';
import { setParams } from '../../state/route.ts';
import { useStore } from '../../state/store.ts';
import { ChangeButton } from '../../widgets/change-button.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Panel } from '../../widgets/panel.tsx';
import { Failure, Loading } from '../../widgets/placeholder.tsx';
import { Holder } from './holder.tsx';
import { LockHistory } from './lock-history.tsx';
import { LockOutlook } from './lock-outlook.tsx';
import { Queue } from './queue.tsx';
import { type Release, ReleaseDialog } from './release-dialog.tsx';

const REFRESH_MS = 1000;

const close = (): void => setParams({ protocol: undefined, name: undefined }, 'push');

export function LockPanel({ protocol, name }: LockId): VNode {
  const row = useStore(live).locks.get({ protocol, name });
  // Fixed when the dialog opens, so that it cannot release a later holder.
  const [release, setRelease] = useState<Release>();
  const [releases, setReleases] = useState(0);
  const path = withQuery('lock', { protocol, name });
  const refresh = { everyMs: REFRESH_MS, version: releases };
  const { data: detail, error, receivedAt } = useResource<LockDetail>(path, refresh);
  const holders = detail?.holders ?? [];
  const token = holders[0]?.token;
  return (
    <Panel kind="Lock" protocol={protocol} name={name} onClose={close}>
      {error && <Failure error={error} />}
      {!detail && !error && <Loading what="the lock" />}
      {detail && (
        <>
          <LockOutlook detail={detail} row={row} receivedAt={receivedAt} />
          {holders.length > 0 && (
            <section>
              <div class="section-header">
                <h3>{holders.length === 1 ? 'Holder' : `${holders.length} holders`}</h3>
                {token !== undefined && (
                  <ChangeButton onClick={() => setRelease({ detail, token })}>
                    <Icon name="unlock" />
                    Release…
                  </ChangeButton>
                )}
              </div>
              {holders.map((holder) => (
                <Holder
                  key={`${holder.token} ${holder.owner}`}
                  protocol={protocol}
                  holder={holder}
                  receivedAt={receivedAt}
                />
              ))}
            </section>
          )}
          {detail.waiters > 0 && <Queue detail={detail} />}
          <LockHistory events={detail.history} />
        </>
      )}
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
