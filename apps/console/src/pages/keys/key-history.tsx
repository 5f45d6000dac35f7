import type { KeyHistory as History, KeyRecord } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { withQuery } from '../../client/requests.ts';
import { useResource } from '../../state/resource.ts';
import { setParams, useRoute } from '../../state/route.ts';
import { ChangeButton } from '../../widgets/change-button.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Failure } from '../../widgets/placeholder.tsx';
import { DiffView } from './diff-view.tsx';
import { type Rollback, RollbackDialog } from './rollback-dialog.tsx';
import { useValueAt } from './value-at.ts';

const PAGE_SIZE = 50;

interface Props {
  readonly protocol: string;
  readonly name: string;
  /** Undefined: the key is deleted. */
  readonly current: KeyRecord | undefined;
  readonly onChanged: () => void;
}

const revisionOf = (param: string | undefined): number | undefined =>
  /^\d+$/.test(param ?? '') ? Number(param) : undefined;

/** A key's revisions, a diff between two of them, and a rollback to the diff's base. */
export function KeyHistory({ protocol, name: key, current, onChanged }: Props): VNode {
  const { params } = useRoute();
  const [before, setBefore] = useState<number>();
  const [rollback, setRollback] = useState<Rollback>();
  const path = withQuery('key/history', { protocol, key, before, limit: PAGE_SIZE });
  const { data, error } = useResource<History>(path, { version: current?.modRevision });
  const versions = data?.versions ?? [];
  const from = revisionOf(params.from) ?? versions[before === undefined ? 1 : 0]?.revision;
  const to = revisionOf(params.to) ?? current?.modRevision ?? versions[0]?.revision;
  const older = useValueAt(protocol, key, from);
  const newer = useValueAt(protocol, key, from === undefined ? undefined : to);
  const failure = error ?? older.error ?? newer.error;
  const choices = new Set([to, current?.modRevision, ...versions.map(({ revision }) => revision)]);
  const turnTo = (next: number | undefined): void => {
    setBefore(next);
    setParams({ from: undefined });
  };
  const { value } = older;
  return (
    <section>
      <h3>History</h3>
      <fieldset class="revisions" aria-label="Revisions">
        {before !== undefined && (
          <button type="button" onClick={() => turnTo(undefined)}>
            Newest
          </button>
        )}
        {versions.map(({ revision, deleted }) => (
          <button
            key={revision}
            type="button"
            aria-pressed={revision === from}
            onClick={() => setParams({ from: revision })}
          >
            {revision} {deleted && <small>deleted</small>}
            {revision === current?.modRevision && <small>current</small>}
          </button>
        ))}
        {data?.more && (
          <button type="button" onClick={() => turnTo(versions.at(-1)?.revision)}>
            Older…
          </button>
        )}
      </fieldset>
      {failure && <Failure error={failure} />}
      {data && from === undefined && <p class="muted">No earlier revision is kept.</p>}
      {from !== undefined && (
        <div class="section-header">
          <label class="compare">
            Changes from revision <b>{from}</b> to
            <select value={to} onChange={(event) => setParams({ to: event.currentTarget.value })}>
              {[...choices]
                .filter((revision) => revision !== undefined)
                .sort((a, b) => b - a)
                .map((revision) => (
                  <option key={revision} value={revision}>
                    {revision === current?.modRevision ? `${revision} (current)` : revision}
                  </option>
                ))}
            </select>
          </label>
          {value && older.exists && from !== current?.modRevision && (
            <ChangeButton
              onClick={() => setRollback({ protocol, name: key, revision: from, value, current })}
            >
              <Icon name="undo" />
              Roll back to {from}…
            </ChangeButton>
          )}
        </div>
      )}
      {value && newer.value && <DiffView before={value} after={newer.value} />}
      {rollback && (
        <RollbackDialog
          {...rollback}
          onClose={() => {
            setRollback(undefined);
            onChanged();
          }}
        />
      )}
    </section>
  );
}
