import type { VNode } from 'preact';
import { CopyButton } from './copy-button.tsx';
import { Text } from './text.tsx';

/** A command to paste into a shell. */
export const Command = ({ text }: { readonly text: string }): VNode => (
  <div class="command">
    <code>
      <Text value={text} verbatim />
    </code>
    <CopyButton label="Copy command" text={() => text} />
  </div>
);
