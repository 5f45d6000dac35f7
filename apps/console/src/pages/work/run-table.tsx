import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type Attempt, isNotable } from '../../state/runs.ts';
import { formatDuration } from '../../text/format.ts';
import { causeOf } from '../../text/work.ts';
import { Choice } from '../../widgets/choice.tsx';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { Time } from '../../widgets/time.tsx';
import { lookOf, SLOW, StateBadge } from './badges.tsx';

const NEWEST = 8;

interface Props {
  readonly attempts: readonly Attempt[];
  readonly selected: Attempt;
  readonly onSelect: (attempt: Attempt) => void;
}

export const AttemptBadges = ({ outcome, isSlow }: Attempt): VNode => (
  <>
    <StateBadge look={lookOf(outcome)} /> {isSlow && <StateBadge look={SLOW} />}
  </>
);

/** The timeline as text. */
export function RunTable({ attempts, selected, onSelect }: Props): VNode {
  const [show, setShow] = useState<'newest' | 'notable' | 'all'>('newest');
  const lists = {
    newest: attempts.slice(0, NEWEST),
    notable: attempts.filter(isNotable),
    all: attempts,
  };
  return (
    <>
      <Choice
        label="Attempts to list"
        options={[
          ['newest', 'Newest'],
          ['notable', `Problems ${lists.notable.length}`],
          ['all', `All ${attempts.length}`],
        ]}
        value={show}
        onChange={setShow}
      />
      <table class="run-table" aria-label="Attempts">
        <thead>
          <tr>
            <th>Due, and instance</th>
            <th>Outcome</th>
            <th>Took</th>
          </tr>
        </thead>
        <tbody>
          {lists[show].map((one) => (
            <tr key={one.id} aria-current={one === selected}>
              <td>
                <button type="button" onClick={() => onSelect(one)}>
                  <Time at={one.due} />
                </button>
                <span class="mono muted">
                  <ClippedText value={one.owner} />
                </span>
              </td>
              <td>
                <AttemptBadges {...one} />
                <span class="muted">
                  <ClippedText
                    value={[
                      one.attempt > 1 && `attempt ${one.attempt}`,
                      one.isManual && 'on request',
                      causeOf(one),
                    ]
                      .filter(Boolean)
                      .join(' · ')}
                  />
                </span>
              </td>
              <td class="numeric">{formatDuration(one.ms)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}
