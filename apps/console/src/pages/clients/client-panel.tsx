import type { ClientRow } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { addressOf } from '../../text/client.ts';
import { formatBytes, formatCount, formatDuration } from '../../text/format.ts';
import { ChangeButton } from '../../widgets/change-button.tsx';
import { ClientFacts } from '../../widgets/client-facts.tsx';
import { Panel } from '../../widgets/panel.tsx';
import { formatShare } from './client-columns.tsx';
import type { Closing } from './close-dialog.tsx';

interface Props {
  readonly client: ClientRow;
  readonly onDisconnect: (closing: Closing) => void;
  readonly onClose: () => void;
}

export function ClientPanel({ client, onDisconnect, onClose }: Props): VNode {
  const { id, host } = client;
  const address = addressOf(client);
  const figures = [
    ['Work', `${formatDuration(client.workMs)}, ${formatShare(client.share)} of all clients'`],
    ['Held back', formatDuration(client.heldMs)],
    ['Requests', formatCount(client.requests)],
    ['Received', formatBytes(client.bytesIn)],
    ['Sent', formatBytes(client.bytesOut)],
  ];
  return (
    <Panel kind="Client" protocol={client.protocol} name={address} onClose={onClose}>
      <ClientFacts client={client} />
      <section>
        <div class="section-header">
          <h3>Last minute</h3>
        </div>
        <dl class="pairs">
          {figures.flatMap(([title, text]) => [
            <dt key={title}>{title}</dt>,
            <dd key={`${title} value`}>{text}</dd>,
          ])}
        </dl>
      </section>
      <div class="client-actions">
        {id !== undefined && (
          <ChangeButton
            onClick={() => onDisconnect({ client: id, what: `the connection of ${address}` })}
          >
            Disconnect…
          </ChangeButton>
        )}
        <ChangeButton
          onClick={() =>
            onDisconnect({ client: host, what: `all connections of ${host}, in every protocol` })
          }
        >
          Disconnect its host…
        </ChangeButton>
      </div>
    </Panel>
  );
}
