import { type Result, ratioOf } from './table.ts';

const WIDTH = 820;
const LEFT = 350;
const PLOT = 410;
const TOP = 72;
const STEP = 24;

/** One bar for each row: the median ratio, with a line over its range. */
export function drawChart(results: readonly Result[]): string {
  const ratios = results.map(ratioOf);
  const most = Math.max(1, ...ratios.map(({ max }) => max).filter(Number.isFinite));
  const x = (ratio: number): number => Math.round(LEFT + (Math.min(ratio, most) / most) * PLOT);
  const bottom = TOP + results.length * STEP;
  const bars = ratios.flatMap(({ median, min, max }, index) => {
    const y = TOP + index * STEP + STEP / 2;
    const fill = median >= 1 ? '#54aeff' : '#afb8c1';
    return [
      `<text x="${LEFT - 10}" y="${y + 4}" text-anchor="end">${results[index]!.title}</text>`,
      `<path d="M${LEFT} ${y}H${x(median)}" stroke="${fill}" stroke-width="16"/>`,
      `<path d="M${x(min)} ${y}H${x(max)}" stroke="#1f2328"/>`,
      `<text x="${WIDTH - 12}" y="${y + 4}" text-anchor="end">${median.toFixed(2)} ×</text>`,
    ];
  });
  const title = "Lockstep's operations per second, divided by the baseline's";
  const height = bottom + 12;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" role="img"`,
    '  font-family="system-ui, sans-serif" font-size="13" fill="#1f2328">',
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${height}" rx="6" fill="#fff"/>`,
    `<text x="16" y="26" font-size="15" font-weight="600">${title}</text>`,
    '<text x="16" y="45" fill="#59636e">Median and range of alternating turns. ' +
      'Three members on each side, but only one Redis server.</text>',
    ...bars,
    `<path d="M${x(1)} ${TOP - 2}V${bottom}" stroke="#59636e" stroke-dasharray="3 3"/>`,
    `<text x="${x(1)}" y="${TOP - 7}" text-anchor="middle" fill="#59636e">baseline</text>`,
    '</svg>\n',
  ].join('\n');
}
