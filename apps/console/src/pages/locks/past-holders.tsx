import type { History } from '@lockstep/admin/api';
import { readingsOf } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { withQuery } from '../../client/requests.ts';
import { useResource } from '../../state/resource.ts';
import { setParams } from '../../state/route.ts';
import { Panel } from '../../widgets/panel.tsx';
import { NO_TIMELINE, namesIn, Timeline } from './timeline.tsx';

/** The first reading of the search that has a hold, or else its first reading. */
function useName(search: string): string {
  const names = readingsOf(search).map(({ name, isHead }) => (isHead ? `${name}*` : name));
  const [tried, setTried] = useState(0);
  const name = names.length > 1 ? names[tried] : undefined;
  const { data } = useResource<History>(
    name && withQuery('history', { ...namesIn(name), limit: 1 }),
  );
  useEffect(() => {
    if (data?.holds.length === 0) setTried(tried + 1);
  }, [data]);
  return name ?? names[0]!;
}

/** The timeline of the name in the search box, in all protocols. */
export function PastHolders({ search }: { readonly search: string }): VNode {
  const name = useName(search);
  return (
    <Panel
      kind="Past holders"
      name={name || 'All locks'}
      onClose={() => setParams(NO_TIMELINE, 'push')}
    >
      <Timeline name={name || undefined} />
    </Panel>
  );
}
