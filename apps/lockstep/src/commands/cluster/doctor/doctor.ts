// `lockstep doctor` queries every reachable member. `diagnosis.ts` evaluates the responses.

import { styleText } from 'node:util';
import type { ClusterStatus } from '@lockstep/admin';
import type { Alarm, ClusterView } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { askOne } from '../../../client/admin-client.ts';
import { type AdminFailure, wrongPort } from '../../../client/admin-failure.ts';
import { printJson } from '../../../client/output.ts';
import { suggested } from '../../../client/suggested-command.ts';
import { EXIT_CODES } from '../../../exit-code.ts';
import { diagnose, type Observation } from './diagnosis.ts';
import { bridgeFindings } from './findings/bridge.ts';
import { withLargestPrefixes } from './findings/quota.ts';
import { stoppedFindings } from './findings/stopped.ts';
import { tenantFindings } from './findings/tenant.ts';

export interface DoctorOptions {
  readonly admin: readonly string[];
  /** The user named no address, so an unreachable default address is not a finding. */
  readonly guessed: boolean;
  readonly json: boolean;
  readonly dataDir?: string | undefined;
}

const PARTIAL = 'There may be more findings about bridges and locks: the search reached a limit.\n';

/** Prints the findings and returns the exit code. */
export async function runDoctor({ admin, guessed, json, dataDir }: DoctorOptions): Promise<number> {
  const stopped = dataDir === undefined ? [] : stoppedFindings(dataDir);
  const observations = await observeCluster(admin, guessed);
  const bridges = await bridgeFindings(observations);
  const diagnosed = diagnose(observations, stopped);
  const doubts = diagnosed.filter((finding) => mayBeIntended(finding, observations));
  const problems = diagnosed.filter((finding) => !doubts.includes(finding));
  // Drop a bridge alarm if the detailed findings have the same id.
  const general = (await withLargestPrefixes(problems, observations)).filter(({ id }) =>
    bridges.findings.every((finding) => finding.id !== id),
  );
  const findings = [...general, ...bridges.findings, ...(await tenantFindings(observations))].map(
    (finding) => ({
      ...finding,
      command: suggested(finding.command),
    }),
  );
  const checked = [
    ...new Set(observations.flatMap(({ status }) => status?.self.name ?? [])),
  ].sort();
  const health = findings[0]?.level ?? 'ok';
  const hints = (bridges.hints ?? []).map(({ text, command }) => `${text}: ${suggested(command)}`);
  const remarks = doubts.map(({ reason, remedy }) => `${reason} ${remedy}`);
  // Notes do not change the exit code.
  const notes = [...remarks, ...hints];
  if (json) {
    printJson({ health, checked, findings, notes, ...(!bridges.complete && { partial: true }) });
  } else {
    for (const finding of findings) console.log(describe(finding));
    for (const note of notes) console.log(`note     ${printable(note)}\n`);
    if (!bridges.complete) console.log(PARTIAL);
    const errors = findings.filter(({ level }) => level === 'error').length;
    const counts = `${count(errors, 'error')}, ${count(findings.length - errors, 'warning')}`;
    const who =
      checked.length === 0 ? 'No member could be checked' : `Checked ${checked.join(', ')}`;
    console.log(printable(`${who}: ${health === 'ok' ? 'no problems found' : counts}.`));
  }
  return { ok: EXIT_CODES.success, warning: EXIT_CODES.warning, error: EXIT_CODES.failure }[health]
    .code;
}

/**
 * A single member in a container must listen on all addresses, also if its port is published only
 * on the host's loopback. Its loopback URL is then right.
 */
function mayBeIntended({ id }: Alarm, observations: readonly Observation[]): boolean {
  return id === 'local-address' && observations.every(({ status }) => status?.members.length === 1);
}

const count = (n: number, noun: string): string => `${n} ${noun}${n === 1 ? '' : 's'}`;

function describe({ id, level, reason, remedy, command }: Alarm): string {
  const label = level === 'error' ? styleText('red', 'error  ') : styleText('yellow', 'warning');
  const lines = [`${reason} [${id}]`, remedy, `$ ${command}`].map(printable);
  return `${label}  ${lines.join('\n         ')}\n`;
}

/** Queries the given addresses, then every other member that their responses list. */
async function observeCluster(
  addresses: readonly string[],
  guessed: boolean,
): Promise<Observation[]> {
  const given = await Promise.all(addresses.map((address) => observe(address)));
  const answered = given.flatMap(({ status }) => status ?? []);
  const hasAnswered = (cluster: string, id: number): boolean =>
    answered.some(({ self }) => self.clusterId === cluster && self.id === id);
  const names = new Map<string, string>();
  for (const { self, members } of answered) {
    for (const { id, admin, name } of members) {
      if (admin !== '' && !hasAnswered(self.clusterId, id)) names.set(admin, name);
    }
  }
  const others = [...names.keys()].filter((address) => !addresses.includes(address));
  const all = [...given, ...(await Promise.all(others.map((address) => observe(address))))];
  const named = all.map((one) => ({
    ...one,
    member: one.status?.self.name ?? names.get(one.address),
  }));
  if (!guessed) return named;
  const relevant = named.filter(
    ({ member, failure }) => member !== undefined || failure?.kind !== 'unreachable',
  );
  return relevant.length > 0 ? relevant : named.slice(0, 1);
}

async function observe(address: string): Promise<Observation> {
  let status: ClusterStatus | undefined;
  try {
    const answer = await askOne<ClusterStatus>(address, '/status');
    if (answer?.self === undefined) throw wrongPort(address);
    status = answer;
    const sentAt = Date.now();
    const view = await askOne<ClusterView>(address, '/api/cluster');
    // The member read its clock at some time between the request and the answer.
    const aheadMs = Math.max(0, view.at - Date.now()) + Math.min(0, view.at - sentAt);
    return { address, status, alarms: view.alarms, aheadMs };
  } catch (error) {
    return { address, status, failure: error as AdminFailure };
  }
}
