import { expect, it } from 'vitest';
import { linksOutside } from '../src/tarball-links.ts';

it("finds the links of a README that leave its library's tarball", () => {
  const kept = '[a](src/a.ts) [b](./src#b) [c](#c) [d](https://example.com/d)';
  const lost = '[e](../../docs/e.md#e) [f](test/f.ts) [g](src/../../g)';
  expect(linksOutside(`${kept} ${lost}`, ['dist', 'src'])).toEqual([
    '../../docs/e.md',
    'test/f.ts',
    'src/../../g',
  ]);
});
