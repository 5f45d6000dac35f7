import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { TRIGGERS } from '../src/faults/script.ts';
import { probeCatalogue } from '../src/probe-catalogue.ts';

const catalogue = probeCatalogue(fileURLToPath(new URL('../../..', import.meta.url)));

describe('coverage probes', () => {
  it('are found in the sources', () => {
    expect(catalogue).toContain('became leader');
    expect(catalogue.length).toBeGreaterThan(30);
  });

  it('exist where the nemesis waits for them', () => {
    expect(TRIGGERS.filter((name) => !catalogue.includes(name))).toEqual([]);
  });
});
