import type { LockDetail, UnlockReply, UnlockRequest } from '@lockstep/admin/api';
import { abbreviated, shownName } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { find, post, withQuery } from '../../client/requests.ts';
import { ConfirmDialog } from '../../widgets/confirm-dialog.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Text } from '../../widgets/text.tsx';

/** The grant that the user saw. The member refuses the release if the token has changed. */
export interface Release {
  readonly detail: LockDetail;
  readonly token: number;
}

export function ReleaseDialog(props: Release & { readonly onClose: () => void }): VNode {
  const { detail, token, onClose } = props;
  const { protocol, name, holders, queue } = detail;
  const release = async (reason: string): Promise<string> => {
    await post<UnlockReply>('unlock', { protocol, name, token, reason } satisfies UnlockRequest);
    return `Released ${shownName(name)} (token ${token}).`;
  };
  const verify = async (): Promise<string | undefined> => {
    const now = await find<LockDetail>(withQuery('lock', { protocol, name: abbreviated(name) }));
    if (now?.holders.some((holder) => holder.token === token)) return undefined;
    return `Token ${token} no longer holds ${shownName(name)}.`;
  };
  const owners = holders.filter((holder) => holder.token === token).map(({ owner }) => owner);
  return (
    <ConfirmDialog
      title="Release this lock?"
      action="Release"
      make={release}
      verify={verify}
      onClose={onClose}
    >
      <dl class="pairs">
        <dt>Lock</dt>
        <dd class="mono">
          <Text value={name} />
        </dd>
        <dt>Holder</dt>
        <dd class="mono">
          <Text value={owners.map(shownName).join(', ')} />
        </dd>
        <dt>Token</dt>
        <dd class="mono">{token}</dd>
        <dt>Next in line</dt>
        <dd class={queue[0] ? 'mono' : 'muted'}>
          <Text value={queue[0]?.owner ?? 'No client is waiting'} />
        </dd>
      </dl>
      <div class="notice warning">
        <Icon name="warning" />
        <p>
          <strong>This does not stop the holder.</strong> If it is still running, only a resource
          that checks fencing tokens will refuse its writes.
        </p>
      </div>
    </ConfirmDialog>
  );
}
