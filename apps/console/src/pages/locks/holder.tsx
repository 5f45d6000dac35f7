import type { HolderOrWaiter } from '@lockstep/admin/api';
import type { ComponentChildren, VNode } from 'preact';
import { linkTo } from '../../state/route.ts';
import { nameOf } from '../../text/client.ts';
import { formatDuration } from '../../text/format.ts';
import { ClientFacts } from '../../widgets/client-facts.tsx';
import { CopyButton } from '../../widgets/copy-button.tsx';
import { Countdown } from '../../widgets/countdown.tsx';
import { Text } from '../../widgets/text.tsx';

interface Props {
  readonly protocol: string;
  readonly holder: HolderOrWaiter;
  readonly receivedAt: number;
  readonly children?: ComponentChildren;
}

export function Holder({ protocol, holder, receivedAt, children }: Props): VNode {
  const { owner, token, ageMs, lease, leaseMsLeft, uncertain, waitsFor = [] } = holder;
  const name = nameOf(holder);
  return (
    <div class="holder-card">
      {name !== undefined && (
        <p class="holder-name">
          <Text value={name} />
        </p>
      )}
      <p class="mono owner">
        <Text value={owner} />
      </p>
      {uncertain && (
        <p class="muted small">The stored data does not show whether it holds or waits.</p>
      )}
      {waitsFor.map((lock) => (
        <p key={`${lock.protocol} ${lock.name}`} class="waits-for">
          Waits for the {lock.protocol} lock{' '}
          <a class="mono" href={linkTo('locks', { ...lock })}>
            <Text value={lock.name} />
          </a>
        </p>
      ))}
      <ClientFacts client={holder.client} />
      <dl class="facts">
        {token !== undefined && (
          <div>
            <dt>Token</dt>
            <dd>
              {token}
              <CopyButton label="Copy token" text={() => String(token)} />
            </dd>
          </div>
        )}
        <div>
          <dt>Held for</dt>
          <dd>{ageMs === undefined ? 'unknown' : formatDuration(ageMs)}</dd>
        </div>
        <div>
          <dt>Lease left</dt>
          <dd>
            {leaseMsLeft === undefined ? (
              'no expiry'
            ) : (
              <Countdown msLeft={leaseMsLeft} receivedAt={receivedAt} />
            )}
          </dd>
        </div>
      </dl>
      {lease !== undefined && (
        <p class="muted small">
          Lease or session{' '}
          <a
            class="mono"
            href={linkTo('sessions', { only: holder.leaseProtocol ?? protocol, q: lease })}
          >
            <Text value={lease} />
          </a>
        </p>
      )}
      {children}
    </div>
  );
}
