import type { ComponentChildren, VNode } from 'preact';
import { useEffect } from 'preact/hooks';
import { RETRY_MS } from '../client/requests.ts';
import { access, accessError, isLoginOpen, refreshAccess } from '../state/access.ts';
import { live, useCluster } from '../state/live.ts';
import { useRoute } from '../state/route.ts';
import { useStore } from '../state/store.ts';
import { toast } from '../state/toast.ts';
import { Dialog } from '../widgets/dialog.tsx';
import { Icon } from '../widgets/icon.tsx';
import { Failure, Loading } from '../widgets/placeholder.tsx';
import { Text } from '../widgets/text.tsx';
import { Banner } from './banner.tsx';
import { LoginForm, LoginPage } from './login.tsx';
import { PAGES, type Page } from './pages.ts';
import { Shortcuts } from './shortcuts.tsx';
import { TopBar } from './top-bar.tsx';

function Toast(): VNode {
  const shown = useStore(toast).value;
  return (
    <div class="toast-area" role="status">
      {shown !== undefined && (
        <p class="toast">
          <Icon name={shown.icon} />
          <Text value={shown.text} verbatim />
        </p>
      )}
    </div>
  );
}

/** Shown until the member has reported this browser's permissions. */
function Starting(): VNode {
  const error = useStore(accessError).value;
  useEffect(() => {
    const timer = setTimeout(refreshAccess, error === undefined ? 0 : RETRY_MS);
    return () => clearTimeout(timer);
  }, [error]);
  return (
    <div class="page">{error ? <Failure error={error} /> : <Loading what="the console" />}</div>
  );
}

interface MainProps {
  readonly page: Page | undefined;
  readonly children: ComponentChildren;
}

/** Marks a page whose figures may no longer be true. */
function Main({ page, children }: MainProps): VNode {
  const isDisconnected = useStore(live.connection).value === 'disconnected';
  const lacksQuorum = useCluster()?.quorum === false && !page?.needsNoQuorum;
  return <main class={page && (isDisconnected || lacksQuorum) ? 'stale' : ''}>{children}</main>;
}

export function App(): VNode {
  const view = useStore(access).value;
  const { page: id } = useRoute();
  const page = PAGES.find((one) => one.id === id) ?? PAGES[0]!;
  const mayRead = view?.mayRead === true;
  const closeLogin = (): void => isLoginOpen.set(false);

  useEffect(() => {
    if (mayRead) live.start();
    else live.stop();
  }, [mayRead]);
  useEffect(() => {
    document.title = mayRead ? `${page.title} · Lockstep` : 'Lockstep';
  }, [page, mayRead]);

  return (
    <>
      <TopBar current={mayRead ? page : undefined} />
      {mayRead && <Banner showsAlarms={page.id !== 'cluster'} />}
      <Main page={mayRead ? page : undefined}>
        {view === undefined && <Starting />}
        {view?.mayRead === false && <LoginPage canLogIn={view.canLogIn} />}
        {mayRead && <page.Content />}
      </Main>
      {useStore(isLoginOpen).value && (
        <Dialog title="Log in" onClose={closeLogin}>
          <LoginForm onClose={closeLogin} />
        </Dialog>
      )}
      <Shortcuts />
      <Toast />
    </>
  );
}
