// The page shows the dialog of an action, so that it stays open when its job or instance goes.
import type { ActionResult, DrainAction, JobAction } from '@lockstep/admin/api';
import { type ComponentChildren, createContext, type VNode } from 'preact';
import { useContext } from 'preact/hooks';
import { post } from '../../client/requests.ts';
import type { ChangeSteps } from '../../state/change.ts';
import { withLocalTimes } from '../../text/time.ts';
import { ChangeButton } from '../../widgets/change-button.tsx';
import { ConfirmDialog } from '../../widgets/confirm-dialog.tsx';

export const ShowDialog = createContext<(dialog: VNode | undefined) => void>(() => {});

interface ButtonProps {
  /** It keeps what the user saw when it was opened. */
  readonly dialog: VNode;
  readonly isGentle?: boolean;
  readonly children: ComponentChildren;
}

export function WorkButton({ dialog, isGentle, children }: ButtonProps): VNode {
  const show = useContext(ShowDialog);
  return (
    <ChangeButton allowsTenants isGentle={isGentle} onClick={() => show(dialog)}>
      {children}
    </ChangeButton>
  );
}

interface Props extends Pick<ChangeSteps, 'verify'> {
  readonly title: string;
  readonly action: string;
  readonly request: JobAction | DrainAction;
  /** Replaces the member's sentence about the result. */
  readonly done?: string;
  readonly isGentle?: boolean;
  readonly isBlocked?: boolean;
  readonly children: ComponentChildren;
}

export function WorkDialog({ request, done, ...rest }: Props): VNode {
  const show = useContext(ShowDialog);
  const make: ChangeSteps['make'] = async (reason) => {
    const path = 'who' in request ? 'drains' : 'job';
    const { message, warning } = await post<ActionResult>(path, { ...request, reason });
    return { message: done ?? withLocalTimes(message), warning };
  };
  return <ConfirmDialog {...rest} make={make} onClose={() => show(undefined)} />;
}
