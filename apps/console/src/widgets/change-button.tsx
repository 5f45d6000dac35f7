import type { ComponentChildren, VNode } from 'preact';
import { access, isLoginOpen } from '../state/access.ts';
import { useIsCurrent } from '../state/live.ts';
import { useStore } from '../state/store.ts';

interface Props {
  /** Why nobody can make this change. */
  readonly refusal?: string | undefined;
  readonly onClick: () => void;
  readonly children: ComponentChildren;
}

/** Starts a change to the cluster. If this browser cannot make one, it says why. */
export function ChangeButton({ refusal, onClick, children }: Props): VNode {
  const { mayChange = false, canLogIn = false, tenant } = useStore(access).value ?? {};
  const isCurrent = useIsCurrent();
  let obstacle: string | undefined;
  if (refusal !== undefined) obstacle = refusal;
  else if (!isCurrent) obstacle = 'Needs a member with a quorum';
  else if (tenant !== undefined) obstacle = 'Needs an administrator';
  else if (!mayChange && !canLogIn) obstacle = 'Needs the link from `lockstep console`';
  return (
    <span class="change">
      <button
        type="button"
        class="button caution"
        disabled={obstacle !== undefined}
        onClick={mayChange ? onClick : () => isLoginOpen.set(true)}
      >
        {children}
      </button>
      {(obstacle !== undefined || !mayChange) && <small>{obstacle ?? 'Needs a login'}</small>}
    </span>
  );
}
