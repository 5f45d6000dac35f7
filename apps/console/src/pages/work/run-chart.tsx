// biome-ignore-all lint/a11y/useKeyWithClickEvents: the table below offers the same by keyboard
// biome-ignore-all lint/a11y/noStaticElementInteractions: as above
import type { VNode } from 'preact';
import { type Attempt, isNotable, type Runs } from '../../state/runs.ts';
import { formatDuration, plural } from '../../text/format.ts';
import { Icon } from '../../widgets/icon.tsx';
import { Time } from '../../widgets/time.tsx';
import { type Look, lookOf, SLOW } from './badges.tsx';

interface Props {
  readonly runs: Runs;
  readonly selected: Attempt;
  readonly onSelect: (attempt: Attempt) => void;
}

const markOf = ({ outcome, isSlow }: Attempt): Look =>
  isSlow && (outcome === 'succeeded' || outcome === 'running') ? SLOW : lookOf(outcome);

/**
 * A bar for each attempt, the oldest first, as high as its duration. A failure is often brief, so
 * a hatched column stands behind it. Bars have equal places, or a night's retries would overlap.
 */
export function RunChart({ runs: { attempts, medianMs }, selected, onSelect }: Props): VNode {
  const longestMs = Math.max(1, ...attempts.map(({ ms }) => ms));
  const share = (ms: number): string => `${(100 * ms) / longestMs}%`;
  const legend = [...Map.groupBy(attempts, markOf)];
  const counts = legend.map(([[, , text], all]) => `${all.length} ${text}`).join(', ');
  return (
    <div class="run-chart">
      <p class="run-scale muted small numeric">
        <span>Longest {formatDuration(longestMs)}</span>
        {medianMs !== undefined && (
          <span class="median-key">Median {formatDuration(medianMs)}</span>
        )}
      </p>
      <div
        class="run-bars"
        role="img"
        aria-label={`${plural(attempts.length, 'attempt')}: ${counts}`}
      >
        {attempts.toReversed().map((one) => {
          const [tone, icon] = markOf(one);
          const classes = `run-bar ${tone} is-${one.outcome}${one === selected ? ' selected' : ''}`;
          return (
            <span key={one.id} class={classes} onClick={() => onSelect(one)}>
              {(isNotable(one) || one.outcome === 'running') && <Icon name={icon} />}
              <span style={{ height: share(one.ms) }} />
            </span>
          );
        })}
        {medianMs !== undefined && <span class="median" style={{ bottom: share(medianMs) }} />}
      </div>
      <p class="run-scale muted small">
        <Time at={attempts.at(-1)!.startedAt} />
        {attempts.length > 1 && <Time at={attempts[0]!.startedAt} />}
      </p>
      <ul class="legend small">
        {legend.map(([[tone, icon, text], all]) => (
          <li key={text} class={tone}>
            <Icon name={icon} />
            <b class="numeric">{all.length}</b> {text}
          </li>
        ))}
      </ul>
    </div>
  );
}
