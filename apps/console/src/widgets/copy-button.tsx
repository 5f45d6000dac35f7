import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Icon, type IconName } from './icon.tsx';

const CONFIRMATION_MS = 1500;

/** Pages served over plain HTTP have no `navigator.clipboard`. */
async function copy(text: string): Promise<boolean> {
  if (isSecureContext) {
    return navigator.clipboard.writeText(text).then(
      () => true,
      () => false,
    );
  }
  const supply = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text);
    event.preventDefault();
  };
  document.addEventListener('copy', supply);
  const isCopied = document.execCommand('copy');
  document.removeEventListener('copy', supply);
  return isCopied;
}

interface Props {
  readonly label: string;
  readonly text: () => string;
  readonly icon?: IconName;
}

export function CopyButton({ label, text, icon = 'copy' }: Props): VNode {
  const [isCopied, setCopied] = useState(false);
  useEffect(() => {
    if (!isCopied) return;
    const timer = setTimeout(() => setCopied(false), CONFIRMATION_MS);
    return () => clearTimeout(timer);
  }, [isCopied]);
  const title = isCopied ? 'Copied' : label;
  return (
    <button
      type="button"
      class="icon-button"
      title={title}
      aria-label={title}
      onClick={() => copy(text()).then(setCopied)}
    >
      <Icon name={isCopied ? 'check' : icon} />
    </button>
  );
}
