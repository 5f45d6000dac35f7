import type { Bytes, KeyRecord } from '@lockstep/admin/api';
import type { VNode } from 'preact';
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
  const { seen, write, verify } = useSeenKey(protocol, key, current);
  const rollBack = (reason: string): Promise<string> =>
    write(
      { action: 'rollback', protocol, key, revision, reason },
      value,
      (written) => `Wrote the value of revision ${revision} as revision ${written}.`,
    );
  return (
    <ConfirmDialog
      title={`Roll back to revision ${revision}?`}
      action="Roll back"
      make={rollBack}
      verify={() => verify(value)}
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
