import { utf8Bytes, utf8Text } from '@lockstep/model';
import type { Alarm } from './api.ts';
import type { AccessReport } from './bridges/bridge-monitor.ts';
import type { TrafficSample, TrafficSamples } from './traffic.ts';

/** The name under which reports are gossiped. */
export const REPORT_GOSSIP = 'monitor';

/** What each member sends to the others once a second, as JSON. Readers ignore unknown fields. */
export interface MemberReport {
  readonly isCandidate: boolean;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** From the leader: entries that each member's log lacks, for members that send no reports. */
  readonly missing: Readonly<Record<string, number>>;
  /** The alarms that only this member can detect. */
  readonly alarms: readonly Alarm[];
  readonly traffic: TrafficSamples;
  /** The authentication that its ports require. */
  readonly access?: AccessReport | undefined;
  /** The sorted fingerprints of its admin tokens. */
  readonly adminTokens?: readonly string[] | undefined;
  /** The part of the last seconds for which its event loop was busy. */
  readonly busyShare?: number;
}

export const encodeReport = (report: MemberReport): Uint8Array => utf8Bytes(JSON.stringify(report));

/** Undefined for a payload that is not a report: monitoring must never stop a member. */
export function decodeReport(payload: Uint8Array): MemberReport | undefined {
  try {
    const report = JSON.parse(utf8Text(payload)) as MemberReport;
    const isValid =
      [report.commitIndex, report.appliedIndex].every(Number.isFinite) &&
      Object.values(report.missing).every(Number.isFinite) &&
      report.alarms.every(isAlarm) &&
      Object.values(report.traffic).every(isSample);
    return isValid ? report : undefined;
  } catch {
    return undefined;
  }
}

const isAlarm = ({ id, level, reason, remedy, command }: Alarm): boolean =>
  (level === 'warning' || level === 'error') &&
  [id, reason, remedy, command].every((text) => typeof text === 'string');

const isSample = ({ perSecond, buckets }: TrafficSample): boolean =>
  Number.isFinite(perSecond) && buckets.every(Number.isFinite);
