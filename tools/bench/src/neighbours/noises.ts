import { ACCIDENT_NOISES } from './accident-noises.ts';
import { CONSUL_NOISES } from './consul-noises.ts';
import { ETCD_NOISES } from './etcd-noises.ts';
import { FLEET_NOISES } from './fleet-noises.ts';
import type { Noise } from './noise.ts';
import { REDIS_NOISES } from './redis-noises.ts';
import { REPORT_NOISES } from './report-noises.ts';
import { ZOOKEEPER_NOISES } from './zookeeper-noises.ts';

export const NOISES: readonly Noise[] = [
  ...REDIS_NOISES,
  ...ETCD_NOISES,
  ...ZOOKEEPER_NOISES,
  ...CONSUL_NOISES,
  ...FLEET_NOISES,
  ...REPORT_NOISES,
  ...ACCIDENT_NOISES,
];

/** The noise with this id, or else those whose id starts with it. */
export function noisesNamed(name: string): readonly Noise[] {
  const exact = NOISES.filter(({ id }) => id === name);
  const found = exact.length > 0 ? exact : NOISES.filter(({ id }) => id.startsWith(name));
  if (found.length === 0)
    throw new Error(`no noise starts with '${name}'; use one of: ${NOISES.map(({ id }) => id)}`);
  return found;
}
