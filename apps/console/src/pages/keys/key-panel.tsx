import type { KeyRecord } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { withQuery } from '../../client/requests.ts';
import type { Protocol } from '../../state/protocols.ts';
import { useResource } from '../../state/resource.ts';
import { setParams } from '../../state/route.ts';
import { ChangeButton } from '../../widgets/change-button.tsx';
import { Countdown } from '../../widgets/countdown.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Panel } from '../../widgets/panel.tsx';
import { Failure, Loading } from '../../widgets/placeholder.tsx';
import { Text } from '../../widgets/text.tsx';
import { EditDialog, editRefusal } from './edit-dialog.tsx';
import { KeyChanges } from './key-changes.tsx';
import { KeyHistory } from './key-history.tsx';
import { ValueView } from './value-view.tsx';

const REFRESH_MS = 2000;

export const selectKey = (protocol: string, key: string | undefined): void =>
  setParams({ protocol, key, from: undefined, to: undefined }, 'push');

const Facts = ({ record, at }: { readonly record: KeyRecord; readonly at: number }): VNode => (
  <dl class="facts">
    <div>
      <dt>Created at revision</dt>
      <dd>{record.createRevision}</dd>
    </div>
    <div>
      <dt>Modified at revision</dt>
      <dd>{record.modRevision}</dd>
    </div>
    {record.leaseMsLeft !== undefined && (
      <div>
        <dt>Expires in</dt>
        <dd>
          <Countdown msLeft={record.leaseMsLeft} receivedAt={at} />
        </dd>
      </div>
    )}
    {Object.entries(record.facts).map(([name, value]) => (
      <div key={name}>
        <dt>
          <Text value={name} />
        </dt>
        <dd>
          <Text value={value} />
        </dd>
      </div>
    ))}
  </dl>
);

export function KeyPanel(props: { readonly protocol: Protocol; readonly name: string }): VNode {
  const { name: protocol, history } = props.protocol;
  const key = props.name;
  const [changes, setChanges] = useState(0);
  const [edited, edit] = useState<KeyRecord>();
  const refresh = { everyMs: REFRESH_MS, version: changes };
  const path = withQuery('key', { protocol, key });
  const { data: record, error, receivedAt } = useResource<KeyRecord>(path, refresh);
  const isMissing = error?.status === 404;
  return (
    <Panel kind="Key" protocol={protocol} name={key} onClose={() => selectKey(protocol, undefined)}>
      {error && !isMissing && <Failure error={error} />}
      {!record && !error && <Loading what="the key" />}
      {isMissing && (
        <div class="notice neutral">
          <Icon name="warning" />
          <p>This key does not exist now.</p>
        </div>
      )}
      {record && <Facts record={record} at={receivedAt} />}
      {record && (
        <ValueView value={record.value}>
          <ChangeButton refusal={editRefusal(record)} onClick={() => edit(record)}>
            Edit…
          </ChangeButton>
        </ValueView>
      )}
      {edited && (
        <EditDialog
          protocol={protocol}
          record={edited}
          onClose={() => {
            edit(undefined);
            setChanges(changes + 1);
          }}
        />
      )}
      {(record || isMissing) && (
        <KeyChanges
          protocol={protocol}
          name={record?.key ?? key}
          modRevision={record?.modRevision}
        />
      )}
      {history && (record || isMissing) && (
        <KeyHistory
          protocol={protocol}
          name={key}
          current={record}
          onChanged={() => setChanges(changes + 1)}
        />
      )}
    </Panel>
  );
}
