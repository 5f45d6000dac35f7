import type { Traffic } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import UPlot from 'uplot';
import { live, type TrafficSample, useCluster } from '../../state/live.ts';
import { colorVariableOf, useProtocols } from '../../state/protocols.ts';
import { useStore } from '../../state/store.ts';
import { theme } from '../../state/theme.ts';
import { formatMeasure } from '../../text/format.ts';
import { formatTime } from '../../text/time.ts';
import { ProtocolTag } from '../../widgets/protocol-tag.tsx';

const HEIGHT = 190;
const SPAN_MIN_MS = 30_000;
/** Samples come every second. A longer pause is drawn as a gap. */
const GAP_MS = 3000;

type Measure = keyof Traffic;

function withGaps(samples: readonly TrafficSample[]): TrafficSample[] {
  return samples.flatMap((sample, index) => {
    const isAfterGap = index > 0 && sample.at - samples[index - 1]!.at > GAP_MS;
    return isAfterGap ? [{ at: sample.at - 1, traffic: {} }, sample] : [sample];
  });
}

function optionsOf(names: readonly string[], onCursor: (index?: number) => void): UPlot.Options {
  const style = getComputedStyle(document.documentElement);
  const color = (variable: string): string => style.getPropertyValue(variable);
  const axis: UPlot.Axis = {
    stroke: color('--muted'),
    font: `11px ${style.fontFamily}`,
    ticks: { show: false },
    grid: { stroke: color('--line'), width: 1 },
  };
  return {
    width: 0,
    height: HEIGHT,
    ms: 1,
    padding: [8, 60, 0, 12],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [({ cursor }) => onCursor(cursor.idx ?? undefined)] },
    scales: {
      x: { range: (_, first, last) => [Math.min(first, last - SPAN_MIN_MS), last] },
      y: { range: (_, _least, most) => [0, (most || 1) * 1.15] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 150,
        grid: { show: false },
        values: (_, at) => at.map((one) => formatTime(one)),
      },
      { ...axis, size: 48, values: (_, values) => values.map(formatMeasure) },
    ],
    series: [
      {},
      ...names.map((name) => ({
        stroke: color(colorVariableOf(name)),
        width: 1.75,
        // A sample between two gaps has no line, so it gets a point.
        points: { show: false, size: 4, filter: isolatedPoints },
      })),
    ],
  };
}

function isolatedPoints(plot: UPlot, series: number): number[] {
  const values = Array.from(plot.data[series]!);
  const isMissing = (index: number): boolean => typeof values[index] !== 'number';
  return [...values.keys()].filter((i) => !isMissing(i) && isMissing(i - 1) && isMissing(i + 1));
}

/** One measure by protocol. The legend has the values under the pointer, or the latest. */
export function Plot({
  measure,
  unit,
}: {
  readonly measure: Measure;
  readonly unit: string;
}): VNode {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(null);
  const [cursor, setCursor] = useState<number>();
  const protocols = useProtocols();
  const shownTheme = useStore(theme).value;
  const cluster = useCluster();
  const names = protocols.map(({ name }) => name);
  const samples = withGaps(live.traffic);

  useLayoutEffect(() => {
    const element = container.current!;
    const created = new UPlot(optionsOf(names, setCursor), [[], ...names.map(() => [])], element);
    const observer = new ResizeObserver(() =>
      created.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    observer.observe(element);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [protocols, shownTheme]);

  useLayoutEffect(() => {
    const series = names.map((name) => samples.map((one) => one.traffic[name]?.[measure] ?? null));
    plot.current!.setData([samples.map(({ at }) => at), ...series]);
  }, [protocols, shownTheme, cluster, measure]);

  const sample = samples[cursor ?? samples.length - 1];
  return (
    <>
      <div ref={container} class="plot" />
      <ul class="legend">
        {names.map((name) => {
          const value = sample?.traffic[name]?.[measure];
          return (
            <li key={name}>
              <ProtocolTag name={name} />
              <b class="numeric">{value === undefined ? '–' : formatMeasure(value) + unit}</b>
            </li>
          );
        })}
      </ul>
    </>
  );
}
