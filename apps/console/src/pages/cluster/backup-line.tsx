import type { BackupView } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { formatDuration } from '../../text/format.ts';
import { Text } from '../../widgets/text.tsx';

export function BackupLine({ backup, at }: { backup: BackupView; at: number }): VNode {
  const { target, oldest, behindMs, damage, unchecked } = backup;
  return (
    <span>
      Backup to <Text value={target} />:{' '}
      {oldest === undefined ? (
        <b>{damage ? 'damaged' : 'no snapshot yet'}</b>
      ) : unchecked ? (
        <b>not checked</b>
      ) : (
        <>
          <b>{behindMs === 0 ? 'up to date' : `${formatDuration(behindMs)} behind`}</b>, reaches
          back <b>{formatDuration(at - oldest.at)}</b>
        </>
      )}
    </span>
  );
}
