import type { Figures, Run, Sample } from './sample.ts';

type Series = Record<string, (sample: Sample) => number>;

const highest = (figure: keyof Figures) => (sample: Sample) =>
  Math.max(...sample.members.map((member) => member[figure]));

const PANELS: Record<string, Series> = {
  'Memory, MiB': { resident: highest('resident'), heap: highest('heap'), data: highest('data') },
  'Disk, MiB': {
    'log and checkpoint': highest('disk'),
    'lock history': highest('history'),
    backup: (sample) => sample.backup,
  },
  'Acquire and release, ms': { p99: (sample) => sample.p99Ms, median: (sample) => sample.medianMs },
  'File descriptors': { open: highest('descriptors') },
  'Load of the machine': { average: (sample) => sample.machineLoad },
  Thousands: {
    holds: (sample) => sample.holds / 1000,
    connections: (sample) => sample.connections / 1000,
  },
};
const COLORS = ['#0969da', '#bc4c00', '#1a7f37'];
const [WIDTH, HEIGHT] = [360, 100];

function panel({ minutes, samples }: Run, title: string, series: Series): string {
  const peak = Math.max(1, ...Object.values(series).flatMap((of) => samples.map(of)));
  const step = 10 ** Math.floor(Math.log10(peak));
  const top = Math.ceil(peak / step) * step;
  const legend = Object.keys(series).map(
    (name, i) => `<tspan dx="10" fill="${COLORS[i]}">${name}</tspan>`,
  );
  const lines = Object.values(series).map((of, i) => {
    const points = samples.map((sample) =>
      [(WIDTH * sample.minute) / minutes, HEIGHT * (1 - of(sample) / top)].map(Math.round),
    );
    return `<polyline fill="none" stroke="${COLORS[i]}" points="${points.join()}"/>`;
  });
  const ticks = [0, 0.5, 1].map(
    (share) =>
      `<path d="M0,${HEIGHT * share}h${WIDTH}" stroke="#d0d7de"/>` +
      `<text x="-6" y="${HEIGHT * (1 - share) + 4}" text-anchor="end">${top * share}</text>` +
      `<text x="${WIDTH * share}" y="${HEIGHT + 16}" text-anchor="middle">${minutes * share} min</text>`,
  );
  return [`<text y="-10">${title}${legend.join('')}</text>`, ...ticks, ...lines].join('\n');
}

/** Of the three members' figures, it shows the highest. */
export function plot(run: Run): string {
  const panels = Object.entries(PANELS).map(([title, series], i) => {
    const at = [50 + (i % 2) * (WIDTH + 70), 30 + Math.floor(i / 2) * (HEIGHT + 60)];
    return `<g transform="translate(${at})">${panel(run, title, series)}</g>`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 870 480" font-family="sans-serif" font-size="12">
<title>Three members under constant load</title><rect width="870" height="480" fill="#fff"/>
${panels.join('\n')}
</svg>
`;
}
