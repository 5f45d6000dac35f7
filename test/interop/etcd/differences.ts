/** Where releases of etcd disagree: the lines that show it, and why we side with 3.4. */
export interface Difference {
  readonly line: RegExp;
  /** Matches the newest etcd's answer, so that nothing else hides behind the line. */
  readonly etcd: RegExp;
  /** The newest's answer in the form of 3.4, for lines on which they differ in more than form. */
  inOldForm?(newest: string): string;
  readonly reason: string;
}

/** Where we answer as etcd 3.4, not as the newest; see docs/compatibility/etcd.md. */
export const DIFFERENCES: readonly Difference[] = [
  {
    line: /^KV\.Range {key: z, keys_only: true}$/,
    etcd: /"version":"1"}/,
    reason: 'A range without values names the leases of its keys, as up to 3.6.',
  },
  {
    line: /^POST /,
    etcd: /^(400|404|500) {"code":\d+,"message":".*"}$/,
    inOldForm: (newest) =>
      newest.replace(/{"code":(\d+),"message":(".*")}$/, '{"error":$2,"message":$2,"code":$1}'),
    reason:
      'Refusals of the JSON gateway carry `error` beside `code` and `message`: clients written' +
      ' for etcd up to 3.5 look for it and nowhere else.',
  },
  {
    line: /^GET \/v3\//,
    etcd: /^501 /,
    reason: 'A gateway path asked for with GET is 405, as up to 3.5, and not 501.',
  },
];
