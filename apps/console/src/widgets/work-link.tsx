import type { Alarm } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { linkTo } from '../state/route.ts';

/** Leads from an alarm to the jobs or groups that it is about, if any. */
export function WorkLink({ id }: Pick<Alarm, 'id'>): VNode | null {
  if (id.startsWith('job-')) {
    return <a href={linkTo('jobs', { state: 'problems' })}>See the jobs</a>;
  }
  const isOfGroups = /^(partition|instance)-/.test(id);
  return isOfGroups ? <a href={linkTo('jobs', { show: 'groups' })}>See the groups</a> : null;
}
