import type { EtcdData } from '@lockstep/adapter-etcd';
import { checkValue, parseCluster, preferredAddress } from '../../../settings/option-value.ts';

/** The --initial-cluster of etcd's members. Throws if they cannot form a new cluster. */
export function listOf({ members }: EtcdData): string {
  const instead = "or name the new cluster's members with --initial-cluster and --name";
  const unready = members.find(({ name, isLearner }) => name === '' || isLearner);
  if (unready !== undefined) {
    const member = `etcd's member ${unready.name || unready.id.toString(16)}`;
    throw new Error(
      `${member} is a learner or has never started; promote or remove it, ${instead}`,
    );
  }
  for (const { name } of members) checkValue("the name of etcd's member", { kind: 'name' }, name);
  const list = members.map(({ name, peerUrls }) => `${name}=${preferredAddress(peerUrls)}`).join();
  if (parseCluster(list) !== undefined) return list;
  throw new Error(
    `etcd's members ${list} need distinct names and TCP addresses; fix that, ${instead}`,
  );
}

/** For a restore that names other members, such as a rehearsal on one machine. */
export function describeOwnList(data: EtcdData): string {
  try {
    return `Without --initial-cluster, the new cluster would be: ${listOf(data)}`;
  } catch (error) {
    return `Warning: without --initial-cluster, this would fail: ${(error as Error).message}.`;
  }
}
