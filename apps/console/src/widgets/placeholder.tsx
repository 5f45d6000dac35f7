// Placeholders for content that is empty, still loading or unavailable.
import type { ComponentChildren, VNode } from 'preact';
import type { RequestError } from '../client/requests.ts';
import { sentence } from '../text/format.ts';
import { Icon, type IconName } from './icon.tsx';
import { Message } from './text.tsx';

interface EmptyProps {
  readonly icon: IconName;
  readonly title: string;
  readonly children?: ComponentChildren;
}

export const Empty = ({ icon, title, children }: EmptyProps): VNode => (
  <div class="placeholder">
    <Icon name={icon} />
    <h2>{title}</h2>
    {children}
  </div>
);

export const Loading = ({ what }: { readonly what: string }): VNode => (
  <div class="placeholder loading" role="status">
    <span class="spinner" />
    <p>Loading {what}…</p>
  </div>
);

export const Failure = ({ error }: { readonly error: RequestError }): VNode => (
  <div class="notice error" role="alert">
    <Icon name="warning" />
    <p>
      <strong>
        <Message text={sentence(error.message)} />
      </strong>{' '}
      {error.hint && <Message text={sentence(error.hint)} />}
    </p>
  </div>
);
