import type { BridgeFindings } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { access } from '../../state/access.ts';
import { useResource } from '../../state/resource.ts';
import { useStore } from '../../state/store.ts';
import { Command } from '../../widgets/command.tsx';
import { Message } from '../../widgets/text.tsx';

/** The member visits every lock for each answer. */
const EVERY_MS = 30_000;

/** Mentions a name that is held in several protocols. Tenants cannot add a bridge. */
export function BridgeHint({ protocols }: { readonly protocols: number }): VNode | null {
  const isWanted = useStore(access).value?.tenant === undefined && protocols > 1;
  const path = isWanted ? 'bridges/findings?search=1' : undefined;
  const { data } = useResource<BridgeFindings>(path, { everyMs: EVERY_MS });
  const [first, another] = data?.hints ?? [];
  if (first === undefined) return null;
  return (
    <div class="alarms" role="note" aria-label="Unbridged lock">
      <div class="notice warning">
        <div>
          <p>
            <Message text={first.text} />.
          </p>
          <p>
            <code>lockstep doctor</code> lists {another ? 'more' : 'all'} such names.
          </p>
          <Command text={first.command} />
        </div>
      </div>
    </div>
  );
}
