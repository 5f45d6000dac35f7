import { type Cost, costRatioOf, type Ratio, type Result, ratioOf } from './table.ts';

const WIDTH = 860;
const LEFT = 400;
const PLOT = 400;
const HEADING = 72;
const STEP = 24;
const MARGIN = 12;

interface Section {
  readonly title: string;
  readonly subtitle: string;
  readonly bars: readonly (Ratio & { readonly title: string; readonly isAhead: boolean })[];
}

const heightOf = ({ bars }: Section): number => HEADING + bars.length * STEP + MARGIN;

/** One bar for each row: the median ratio, with a line over its range. */
function drawSection({ title, subtitle, bars }: Section, top: number): string[] {
  const most = Math.max(1, ...bars.map(({ max }) => max).filter(Number.isFinite));
  const x = (ratio: number): number => Math.round(LEFT + (Math.min(ratio, most) / most) * PLOT);
  const first = top + HEADING;
  const bottom = first + bars.length * STEP;
  return [
    `<text x="16" y="${top + 26}" font-size="15" font-weight="600">${title}</text>`,
    `<text x="16" y="${top + 45}" fill="#59636e">${subtitle}</text>`,
    ...bars.flatMap(({ title, median, min, max, isAhead }, index) => {
      const y = first + index * STEP + STEP / 2;
      const fill = isAhead ? '#54aeff' : '#afb8c1';
      return [
        `<text x="${LEFT - 10}" y="${y + 4}" text-anchor="end">${title}</text>`,
        `<path d="M${LEFT} ${y}H${x(median)}" stroke="${fill}" stroke-width="16"/>`,
        `<path d="M${x(min)} ${y}H${x(max)}" stroke="#1f2328"/>`,
        `<text x="${WIDTH - 12}" y="${y + 4}" text-anchor="end">${median.toFixed(2)} ×</text>`,
      ];
    }),
    `<path d="M${x(1)} ${first - 2}V${bottom}" stroke="#59636e" stroke-dasharray="3 3"/>`,
    `<text x="${x(1)}" y="${first - 7}" text-anchor="middle" fill="#59636e">baseline</text>`,
  ];
}

const barsOf = (results: readonly Result[]): Section['bars'] =>
  results.map((result) => {
    const ratio = ratioOf(result);
    return { ...ratio, title: result.title, isAhead: ratio.median >= 1 };
  });

export function drawChart(
  results: readonly Result[],
  starts: readonly Result[],
  costs: readonly Cost[],
): string {
  const rates: Section = {
    title: "Lockstep's operations per second, divided by the baseline's",
    subtitle:
      'Median and range of alternating turns. ' +
      'Three members on each side, but only one Redis server.',
    bars: barsOf(results),
  };
  const firstSeconds: Section = {
    title: "A new cluster's operations per second, divided by its warm rate",
    subtitle: 'The baseline here is the same Lockstep cluster, after the warm-up.',
    bars: barsOf(starts),
  };
  const restarts: Section = {
    title: "Lockstep's restart time and memory, divided by the baseline's",
    subtitle: 'Shorter is better. One member on each side, with values of 100 bytes.',
    bars: costs
      .map((cost) => ({ ...costRatioOf(cost), title: cost.title }))
      .filter(({ median }) => !Number.isNaN(median))
      .map((bar) => ({ ...bar, isAhead: bar.median <= 1 })),
  };
  const sections = [rates, firstSeconds, restarts].filter(({ bars }) => bars.length > 0);
  const drawn: string[] = [];
  let height = 0;
  for (const section of sections) {
    drawn.push(...drawSection(section, height));
    height += heightOf(section);
  }
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" role="img"`,
    '  font-family="system-ui, sans-serif" font-size="13" fill="#1f2328">',
    `<title>${sections.map(({ title }) => title).join('. ')}</title>`,
    `<rect width="${WIDTH}" height="${height}" rx="6" fill="#fff"/>`,
    ...drawn,
    '</svg>\n',
  ].join('\n');
}
