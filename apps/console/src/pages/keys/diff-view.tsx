import type { Bytes } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { plural } from '../../text/format.ts';
import { diffValues } from '../../text/value-diff.ts';
import { Text } from '../../widgets/text.tsx';

const LINES_MAX = 2000;
const LINE_LENGTH_MAX = 10_000;
const SIGNS = { same: '', added: '+', removed: '−', note: '⋯' } as const;

interface Props {
  readonly before: Bytes;
  readonly after: Bytes;
}

export function DiffView({ before, after }: Props): VNode {
  return useMemo(() => {
    const lines = diffValues(before, after);
    if (lines === undefined) return <p class="muted">The values differ too much to compare.</p>;
    if (lines.length === 0) return <p class="muted">The values are equal.</p>;
    return (
      <div class="diff">
        <table aria-label="Changes">
          <tbody>
            {lines.slice(0, LINES_MAX).map(({ kind, text, oldNumber, newNumber }, index) => (
              <tr key={index} class={kind}>
                <td>{oldNumber}</td>
                <td>{newNumber}</td>
                <td>{SIGNS[kind]}</td>
                <td>
                  <Text value={text.slice(0, LINE_LENGTH_MAX)} verbatim />
                  {text.length > LINE_LENGTH_MAX && <span class="escape">line cut short</span>}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
        {lines.length > LINES_MAX && (
          <p>{plural(lines.length - LINES_MAX, 'more line')} not shown</p>
        )}
      </div>
    );
  }, [before, after]);
}
