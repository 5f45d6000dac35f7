import type { ClientIdentity } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { addressOf } from '../text/client.ts';
import { Text } from './text.tsx';

interface Props {
  readonly client: ClientIdentity | undefined;
}

/** Who is behind a lock or a connection. */
export function ClientFacts({ client }: Props): VNode | null {
  if (client === undefined) return null;
  const fact = (title: string, text: string | undefined): VNode | false =>
    text !== undefined && (
      <>
        <dt>{title}</dt>
        <dd class="mono">
          <Text value={text} />
        </dd>
      </>
    );
  return (
    <dl class="pairs client-facts">
      <dt>Address</dt>
      <dd>
        <span class="mono">
          <Text value={addressOf(client)} />
        </span>{' '}
        <span class="muted">
          via <Text value={client.member} />
          {client.id === undefined && ', disconnected'}
        </span>
      </dd>
      {fact('Tenant', client.tenant)}
      {fact('User', client.user)}
      {fact('Name', client.name)}
      {fact('Library', client.library)}
    </dl>
  );
}
