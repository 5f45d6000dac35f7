import { SINCE } from '@lockstep/model';
import type { ClusterOption } from '@lockstep/state-machine';

/** Clients enable features by this version. The commands of 8.4 work as well. */
export const REPORTED_VERSION = '7.2.4';
/** For clients that use newer commands only if the server reports a newer version. */
export const reportedVersion: ClusterOption<string> = {
  name: 'redis-reported-version',
  default: REPORTED_VERSION,
  doc: 'Redis version that INFO and HELLO report.',
  since: SINCE.redisOptions,
  form: { fits: (text) => /^\d{1,3}(\.\d{1,3}){2}$/.test(text), words: 'three numbers: 8.4.0' },
};
