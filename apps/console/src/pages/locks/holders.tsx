import type { HolderOrWaiter } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { formatCount } from '../../text/format.ts';
import { ChangeButton } from '../../widgets/change-button.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Holder } from './holder.tsx';

const SHOWN_MAX = 50;

interface Props {
  readonly protocol: string;
  readonly holders: readonly HolderOrWaiter[];
  readonly receivedAt: number;
  readonly onRelease?: (token: number) => void;
}

/** A release removes the holders of one token. With several tokens, each holder has a button. */
export function Holders({ protocol, holders, receivedAt, onRelease }: Props): VNode | null {
  const [first] = holders;
  if (first === undefined) return null;
  const shareToken = holders.every(({ token }) => token === first.token);
  const releaseButton = ({ token }: HolderOrWaiter): VNode | undefined =>
    onRelease === undefined || token === undefined ? undefined : (
      <ChangeButton onClick={() => onRelease(token)}>
        <Icon name="unlock" />
        Release…
      </ChangeButton>
    );
  return (
    <section>
      <div class="section-header">
        <h3>{holders.length === 1 ? 'Holder' : `${formatCount(holders.length)} holders`}</h3>
        {shareToken && releaseButton(first)}
      </div>
      {holders.slice(0, SHOWN_MAX).map((holder) => (
        <Holder
          key={`${holder.token} ${holder.owner}`}
          protocol={protocol}
          holder={holder}
          receivedAt={receivedAt}
        >
          {!shareToken && releaseButton(holder)}
        </Holder>
      ))}
      {holders.length > SHOWN_MAX && (
        <p class="muted small">and {formatCount(holders.length - SHOWN_MAX)} more</p>
      )}
    </section>
  );
}
