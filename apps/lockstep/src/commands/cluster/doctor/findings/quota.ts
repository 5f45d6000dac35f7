// When space runs out, `doctor` asks one member which prefixes use it.
import type { Alarm, Usage } from '@lockstep/admin/api';
import { formatBytes } from '@lockstep/model';
import { askOne } from '../../../../client/admin-client.ts';
import { shellWord } from '../../../../client/output.ts';
import type { Observation } from '../diagnosis.ts';

const ABOUT_SPACE = /^(quota|memory)(-near)?$/;
const SEARCH_MS_MAX = 60_000;
const PREFIXES_SHOWN = 5;
const SHARE_MIN = 0.01;

/** Adds the largest prefixes to the findings about the quota and the memory limit. */
export async function withLargestPrefixes(
  findings: readonly Alarm[],
  observations: readonly Observation[],
): Promise<readonly Alarm[]> {
  const isAboutSpace = ({ id }: Alarm): boolean => ABOUT_SPACE.test(id);
  const member = observations.find(({ alarms }) => alarms?.some(isAboutSpace));
  if (member === undefined) return findings;
  const text = await askOne<Usage>(member.address, '/api/usage', SEARCH_MS_MAX).then(
    describe,
    ({ message }: Error) => ` The largest prefixes are unknown: ${message}.`,
  );
  return findings.map((one) => (isAboutSpace(one) ? { ...one, reason: one.reason + text } : one));
}

function describe({ bytes: total, prefixes }: Usage): string {
  const parts = prefixes
    .filter(({ bytes }) => bytes >= SHARE_MIN * total)
    .slice(0, PREFIXES_SHOWN)
    .map(({ protocol, prefix, bytes }) => {
      const what = prefix === '' ? 'keys without a prefix' : shellWord(prefix);
      return `${protocol} ${what} ${formatBytes(bytes)} (${Math.round((100 * bytes) / total)}%)`;
    });
  return parts.length === 0 ? ' No prefix uses 1% of it.' : ` Largest: ${parts.join(', ')}.`;
}
