import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { RequestError } from '../client/requests.ts';
import { linkError, logIn } from '../state/access.ts';
import { useStore } from '../state/store.ts';
import { Command } from '../widgets/command.tsx';
import { Failure } from '../widgets/placeholder.tsx';

/** The form has a Cancel button if `onClose` is given. */
export function LoginForm({ onClose }: { readonly onClose?: () => void }): VNode {
  const input = useRef<HTMLInputElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<RequestError>();
  useLayoutEffect(() => input.current!.focus(), []);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    setBusy(true);
    try {
      await logIn(input.current!.value.trim());
      onClose?.();
    } catch (thrown) {
      setError(thrown as RequestError);
      input.current?.select();
    }
    setBusy(false);
  };
  return (
    <form onSubmit={submit}>
      <label class="field">
        Admin token or tenant secret
        <input ref={input} type="password" autocomplete="current-password" required />
        <small>
          The token that this member was started with, or a secret that begins with lst_.
        </small>
      </label>
      {error && <Failure error={error} />}
      <footer>
        {onClose && (
          <button type="button" class="button" onClick={onClose}>
            {isBusy ? 'Close' : 'Cancel'}
          </button>
        )}
        <button type="submit" class="button primary" disabled={isBusy}>
          Log in
        </button>
      </footer>
    </form>
  );
}

export function LoginPage({ canLogIn }: { readonly canLogIn: boolean }): VNode {
  const error = useStore(linkError).value;
  return (
    <div class="login card">
      <h1>{canLogIn ? 'Log in to Lockstep' : 'This member needs authentication'}</h1>
      {error && <Failure error={error} />}
      {canLogIn && <LoginForm />}
      <p>An administrator gets a link that logs in with this command:</p>
      <Command text="lockstep console" />
    </div>
  );
}
