import type { CloseClientsReply, CloseClientsRequest } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { post } from '../../client/requests.ts';
import { plural } from '../../text/format.ts';
import { ConfirmDialog } from '../../widgets/confirm-dialog.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Text } from '../../widgets/text.tsx';

export interface Closing {
  /** An id or a host. */
  readonly client: string;
  /** Such as `all connections of 10.0.0.5`. */
  readonly what: string;
}

export function CloseDialog(props: Closing & { readonly onClose: () => void }): VNode {
  const { client, what, onClose } = props;
  const close = async (reason: string): Promise<string> => {
    const request: CloseClientsRequest = { client, reason };
    const { closed, missing } = await post<CloseClientsReply>('clients/close', request);
    const doubts = missing.map(({ member, reason }) => ` ${member} ${reason}.`);
    return `Closed ${plural(closed, 'connection')}.${doubts.join('')}`;
  };
  return (
    <ConfirmDialog title="Disconnect?" action="Disconnect" make={close} onClose={onClose}>
      <p>
        This closes <Text value={what} />.
      </p>
      <div class="notice warning">
        <Icon name="warning" />
        <p>
          <strong>Most clients connect again at once.</strong> A client that does not loses its
          locks when its lease ends. A lock that is tied to the connection ends with it.
        </p>
      </div>
    </ConfirmDialog>
  );
}
