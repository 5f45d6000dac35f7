import type { MissingMember } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { Icon } from './icon.tsx';
import { Text } from './text.tsx';

interface Props {
  readonly missing: readonly MissingMember[] | undefined;
}

export function MissingMembers({ missing = [] }: Props): VNode | null {
  if (missing.length === 0) return null;
  return (
    <div class="notice warning">
      <Icon name="warning" />
      <p>
        <strong>Some clients are not shown:</strong>{' '}
        <Text value={missing.map(({ member, reason }) => `${member} ${reason}`).join(', ')} />.
      </p>
    </div>
  );
}
