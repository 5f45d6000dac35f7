import type { Bytes, ChangeList, SettingChange, SettingValue } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { withQuery } from '../../client/requests.ts';
import { useResource } from '../../state/resource.ts';
import { addressOf, joinNames, namesOf } from '../../text/client.ts';
import { formatTime } from '../../text/time.ts';
import { MissingMembers } from '../../widgets/missing-members.tsx';
import { Pager } from '../../widgets/pager.tsx';
import { Failure } from '../../widgets/placeholder.tsx';
import { Message, Text } from '../../widgets/text.tsx';
import { DiffView } from './diff-view.tsx';
import { NO_VALUE } from './value-at.ts';

const PAGE_SIZE = 10;

const bytesIn = (side: SettingValue | undefined): Bytes | undefined =>
  side ? side.value : NO_VALUE;

function Version({
  change,
  isNewest,
}: {
  readonly change: SettingChange;
  readonly isNewest: boolean;
}): VNode {
  const { revision, at, client, reason, before, after, bulk, erased } = change;
  const [isOpen, setOpen] = useState(isNewest);
  const [older, newer] = [bytesIn(before), bytesIn(after)];
  const written = !before ? 'created' : after ? 'changed' : 'deleted';
  const verb = erased ? 'old values erased' : bulk ? 'changed in bulk' : written;
  const author = client ? joinNames([addressOf(client), ...namesOf(client)]) : 'an unknown client';
  return (
    <li>
      <details open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>
          <b class="numeric">{formatTime(at)}</b> {verb} by <Text value={author} />
          <span class="muted small">
            <Text value={`Revision ${revision}${reason ? ` · ${reason}` : ''}`} />
          </span>
        </summary>
        {older && newer && !bulk && !erased ? (
          isOpen && <DiffView before={older} after={newer} />
        ) : (
          <p class="muted">The value was not kept.</p>
        )}
      </details>
    </li>
  );
}

interface Props {
  readonly protocol: string;
  readonly name: string;
  /** Undefined: the key is deleted. */
  readonly modRevision: number | undefined;
}

/** The versions of a tracked key, with their authors. */
export function KeyChanges({ protocol, name: key, modRevision }: Props): VNode {
  const [before, setBefore] = useState<string>();
  const path = withQuery('changes', { protocol, key, before, limit: PAGE_SIZE });
  const { data, error } = useResource<ChangeList>(path, { version: modRevision });
  if (data?.tracked === false && data.changes.length === 0) {
    return (
      <p class="muted small">
        To record who changes this key, run <code>lockstep track</code> with its prefix.
      </p>
    );
  }
  return (
    <section>
      <div class="section-header">
        <h3>Who changed it</h3>
        <Pager
          newest="Latest"
          onEarlier={data?.next === undefined ? undefined : () => setBefore(data.next)}
          onNewest={before === undefined ? undefined : () => setBefore(undefined)}
        />
      </div>
      {error && <Failure error={error} />}
      <MissingMembers missing={data?.missing} title="Some authors are not shown" />
      <ol class="versions" aria-label="Versions">
        {data?.changes.map((change, index) => (
          <Version key={`${change.revision} ${index}`} change={change} isNewest={index === 0} />
        ))}
      </ol>
      {data?.gaps.map(({ from, until, reason }, index) => (
        <p key={index} class="muted small">
          Gap {from > 0 && `from ${formatTime(from)} `}until {formatTime(until)}:{' '}
          <Message text={reason} />
        </p>
      ))}
    </section>
  );
}
