import type { VNode } from 'preact';
import { setParams, useRoute } from '../state/route.ts';

interface Props {
  readonly param: string;
  readonly label: string;
  readonly title: string;
  /** A parameter that is valid only for the present choice, such as a cursor. */
  readonly resets?: string;
}

/** A checkbox for a parameter of the route. */
export const Flag = ({ param, label, title, resets }: Props): VNode => (
  <label class="flag" title={title}>
    <input
      type="checkbox"
      checked={useRoute().params[param] === '1'}
      onChange={({ currentTarget }) =>
        setParams({
          [param]: currentTarget.checked ? 1 : undefined,
          ...(resets && { [resets]: undefined }),
        })
      }
    />
    {label}
  </label>
);
