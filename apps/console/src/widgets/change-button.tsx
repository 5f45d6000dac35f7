import type { ComponentChildren, VNode } from 'preact';
import { access, isLoginOpen } from '../state/access.ts';
import { useIsCurrent } from '../state/live.ts';
import { useStore } from '../state/store.ts';

interface Props {
  /** Why nobody can make this change. */
  readonly refusal?: string | undefined;
  /** A tenant may make it to what it owns. */
  readonly allowsTenants?: boolean;
  /** It ends and overwrites nothing. */
  readonly isGentle?: boolean | undefined;
  readonly onClick: () => void;
  readonly children: ComponentChildren;
}

/** Starts a change to the cluster. If this browser cannot make one, it says why. */
export function ChangeButton(props: Props): VNode {
  const { refusal, allowsTenants, isGentle, onClick, children } = props;
  const { mayChange = false, canLogIn = false, tenant } = useStore(access).value ?? {};
  const isCurrent = useIsCurrent();
  const isAllowed = tenant === undefined ? mayChange : allowsTenants === true;
  let obstacle: string | undefined;
  if (refusal !== undefined) obstacle = refusal;
  else if (!isCurrent) obstacle = 'Needs a member with a quorum';
  else if (!isAllowed && tenant !== undefined) obstacle = 'Needs an administrator';
  else if (!isAllowed && !canLogIn) obstacle = 'Needs the link from `lockstep console`';
  return (
    <span class="change">
      <button
        type="button"
        class={isGentle ? 'button' : 'button caution'}
        disabled={obstacle !== undefined}
        onClick={isAllowed ? onClick : () => isLoginOpen.set(true)}
      >
        {children}
      </button>
      {(obstacle !== undefined || !isAllowed) && <small>{obstacle ?? 'Needs a login'}</small>}
    </span>
  );
}
