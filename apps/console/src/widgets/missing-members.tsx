import type { MissingMember } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { Icon } from './icon.tsx';
import { Text } from './text.tsx';

interface Props {
  readonly missing: readonly MissingMember[] | undefined;
  readonly title?: string;
}

export function MissingMembers({
  missing = [],
  title = 'Some clients are not shown',
}: Props): VNode | null {
  if (missing.length === 0) return null;
  return (
    <div class="notice warning">
      <Icon name="warning" />
      <p>
        <strong>{title}:</strong>{' '}
        <Text value={missing.map(({ member, reason }) => `${member} ${reason}`).join(', ')} />.
      </p>
    </div>
  );
}
