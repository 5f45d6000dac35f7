import type { Bytes, KeyRecord } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { showToast } from '../../state/toast.ts';
import { ConfirmDialog } from '../../widgets/confirm-dialog.tsx';
import { Text } from '../../widgets/text.tsx';
import { DiffView } from './diff-view.tsx';
import { useSeenKey } from './seen-key.ts';
import { NO_VALUE } from './value-at.ts';

export interface Rollback {
  readonly protocol: string;
  readonly name: string;
  readonly revision: number;
  readonly value: Bytes;
  /** What the user saw. The member refuses the rollback if the key has changed since. */
  readonly current: KeyRecord | undefined;
}

export function RollbackDialog(props: Rollback & { readonly onClose: () => void }): VNode {
  const { protocol, name: key, revision, value, current, onClose } = props;
  const { seen, write } = useSeenKey(current);
  const rollBack = async (reason: string): Promise<void> => {
    const reply = await write({ action: 'rollback', protocol, key, revision, reason });
    showToast(`Wrote the value of revision ${revision} as revision ${reply.revision}.`);
  };
  return (
    <ConfirmDialog
      title={`Roll back to revision ${revision}?`}
      action="Roll back"
      onConfirm={rollBack}
      onClose={onClose}
    >
      <p>
        This writes the old value to{' '}
        <span class="mono">
          <Text value={key} />
        </span>{' '}
        as a new revision. Watchers are notified, and the history is kept.
      </p>
      <DiffView before={seen?.value ?? NO_VALUE} after={value} />
    </ConfirmDialog>
  );
}
