import type { VNode } from 'preact';
import logo from '../logo.svg';
import { access, isLoginOpen, logOut } from '../state/access.ts';
import { live, useCluster } from '../state/live.ts';
import { linkTo } from '../state/route.ts';
import { useStore } from '../state/store.ts';
import { theme, toggleTheme } from '../state/theme.ts';
import { showToast } from '../state/toast.ts';
import { ClippedText } from '../widgets/clipped-text.tsx';
import { Icon } from '../widgets/icon.tsx';
import { PAGES, type Page } from './pages.ts';
import { isHelpOpen } from './shortcuts.tsx';

function Status(): VNode {
  const connection = useStore(live.connection).value;
  const cluster = useCluster();
  let [tone, text] = ['good', 'Live'];
  if (connection === 'connecting') [tone, text] = ['neutral', 'Connecting'];
  else if (connection === 'disconnected') [tone, text] = ['error', 'Disconnected'];
  else if (cluster?.quorum === false) [tone, text] = ['error', 'No quorum'];
  return (
    <a class="status" href={linkTo('cluster')}>
      <span class={`dot ${tone}`} />
      <b>{text}</b>
      {cluster && <ClippedText value={cluster.self} />}
    </a>
  );
}

function Navigation({ current }: { readonly current: Page }): VNode {
  const alarms = useCluster()?.alarms.length ?? 0;
  return (
    <nav aria-label="Pages">
      {PAGES.map(({ id, title, icon }) => (
        <a key={id} href={linkTo(id)} aria-current={id === current.id ? 'page' : undefined}>
          <Icon name={icon} />
          {title}
          {id === 'cluster' && alarms > 0 && (
            <span class="alarm-count" title="Alarms">
              {alarms}
            </span>
          )}
        </a>
      ))}
    </nav>
  );
}

function Account(): VNode | null {
  const view = useStore(access).value;
  if (!view?.mayRead || !(view.canLogIn || view.loggedIn)) return null;
  const leave = (): Promise<void> =>
    logOut().catch((error: Error) => showToast(`Still logged in: ${error.message}.`, 'warning'));
  return (
    <button
      type="button"
      class="button account"
      onClick={view.loggedIn ? leave : () => isLoginOpen.set(true)}
    >
      {view.loggedIn ? 'Log out' : 'Log in'}{' '}
      {view.loggedIn && view.tenant !== undefined && <ClippedText value={view.tenant} />}
    </button>
  );
}

/** `current` is undefined while this browser may not see the pages. */
export function TopBar({ current }: { readonly current: Page | undefined }): VNode {
  const isDark = useStore(theme).value === 'dark';
  const themeLabel = isDark ? 'Use the light theme' : 'Use the dark theme';
  return (
    <header class="top-bar">
      <a class="brand" href={linkTo('locks')}>
        <img src={logo} alt="" />
        <span>Lockstep</span>
      </a>
      {current && <Navigation current={current} />}
      <div class="tools">
        {current && <Status />}
        <button
          type="button"
          class="icon-button shortcuts-button"
          title="Keyboard shortcuts"
          aria-label="Keyboard shortcuts"
          onClick={() => isHelpOpen.set(true)}
        >
          <Icon name="keyboard" />
        </button>
        <button
          type="button"
          class="icon-button"
          title={themeLabel}
          aria-label={themeLabel}
          onClick={toggleTheme}
        >
          <Icon name={isDark ? 'sun' : 'moon'} />
        </button>
        <Account />
      </div>
    </header>
  );
}
