import * as api from '../../wire/api.ts';
import { CHECK_OFFER } from '../../wire/check-offer.ts';

/**
 * A POST path of the JSON gateway, its RPC, the stem of its message names, and their package if
 * that is not the RPC's.
 */
export type PathRow = readonly [
  path: string,
  rpcPath: string,
  messages: string,
  packageName?: string,
];

/** etcd does not have this path, but it has its messages. */
export const CHECK_OFFER_PATH: PathRow = [
  '/v3/lockstep/checkoffer',
  CHECK_OFFER.path,
  'Txn',
  'etcdserverpb',
];

export const PATHS: readonly PathRow[] = [
  ['/v3/kv/range', api.KV.range.path, 'Range'],
  ['/v3/kv/put', api.KV.put.path, 'Put'],
  ['/v3/kv/deleterange', api.KV.deleteRange.path, 'DeleteRange'],
  ['/v3/kv/txn', api.KV.txn.path, 'Txn'],
  ['/v3/kv/compaction', api.KV.compact.path, 'Compaction'],
  ['/v3/watch', api.WATCH.watch.path, 'Watch'],
  ['/v3/lease/grant', api.LEASE.grant.path, 'LeaseGrant'],
  ['/v3/lease/revoke', api.LEASE.revoke.path, 'LeaseRevoke'],
  ['/v3/kv/lease/revoke', api.LEASE.revoke.path, 'LeaseRevoke'],
  ['/v3/lease/keepalive', api.LEASE.keepAlive.path, 'LeaseKeepAlive'],
  ['/v3/lease/timetolive', api.LEASE.timeToLive.path, 'LeaseTimeToLive'],
  ['/v3/kv/lease/timetolive', api.LEASE.timeToLive.path, 'LeaseTimeToLive'],
  ['/v3/lease/leases', api.LEASE.leases.path, 'LeaseLeases'],
  ['/v3/kv/lease/leases', api.LEASE.leases.path, 'LeaseLeases'],
  ['/v3/cluster/member/add', api.CLUSTER.memberAdd.path, 'MemberAdd'],
  ['/v3/cluster/member/remove', api.CLUSTER.memberRemove.path, 'MemberRemove'],
  ['/v3/cluster/member/update', api.CLUSTER.memberUpdate.path, 'MemberUpdate'],
  ['/v3/cluster/member/list', api.CLUSTER.memberList.path, 'MemberList'],
  ['/v3/cluster/member/promote', api.CLUSTER.memberPromote.path, 'MemberPromote'],
  ['/v3/maintenance/alarm', api.MAINTENANCE.alarm.path, 'Alarm'],
  ['/v3/maintenance/status', api.MAINTENANCE.status.path, 'Status'],
  ['/v3/maintenance/defragment', api.MAINTENANCE.defragment.path, 'Defragment'],
  ['/v3/maintenance/hash', api.MAINTENANCE.hash.path, 'Hash'],
  ['/v3/maintenance/hashkv', api.MAINTENANCE.hashKV.path, 'HashKV'],
  ['/v3/maintenance/snapshot', api.MAINTENANCE.snapshot.path, 'Snapshot'],
  ['/v3/maintenance/transfer-leadership', api.MAINTENANCE.moveLeader.path, 'MoveLeader'],
  ['/v3/maintenance/downgrade', api.MAINTENANCE.downgrade.path, 'Downgrade'],
  ['/v3/auth/enable', api.AUTH.enable.path, 'AuthEnable'],
  ['/v3/auth/disable', api.AUTH.disable.path, 'AuthDisable'],
  ['/v3/auth/status', api.AUTH.status.path, 'AuthStatus'],
  ['/v3/auth/authenticate', api.AUTH.authenticate.path, 'Authenticate'],
  ['/v3/auth/user/add', api.AUTH.userAdd.path, 'AuthUserAdd'],
  ['/v3/auth/user/get', api.AUTH.userGet.path, 'AuthUserGet'],
  ['/v3/auth/user/list', api.AUTH.userList.path, 'AuthUserList'],
  ['/v3/auth/user/delete', api.AUTH.userDelete.path, 'AuthUserDelete'],
  ['/v3/auth/user/changepw', api.AUTH.userChangePassword.path, 'AuthUserChangePassword'],
  ['/v3/auth/user/grant', api.AUTH.userGrantRole.path, 'AuthUserGrantRole'],
  ['/v3/auth/user/revoke', api.AUTH.userRevokeRole.path, 'AuthUserRevokeRole'],
  ['/v3/auth/role/add', api.AUTH.roleAdd.path, 'AuthRoleAdd'],
  ['/v3/auth/role/get', api.AUTH.roleGet.path, 'AuthRoleGet'],
  ['/v3/auth/role/list', api.AUTH.roleList.path, 'AuthRoleList'],
  ['/v3/auth/role/delete', api.AUTH.roleDelete.path, 'AuthRoleDelete'],
  ['/v3/auth/role/grant', api.AUTH.roleGrantPermission.path, 'AuthRoleGrantPermission'],
  ['/v3/auth/role/revoke', api.AUTH.roleRevokePermission.path, 'AuthRoleRevokePermission'],
  ['/v3/lock/lock', api.LOCK.lock.path, 'Lock'],
  ['/v3/lock/unlock', api.LOCK.unlock.path, 'Unlock'],
  ['/v3/election/campaign', api.ELECTION.campaign.path, 'Campaign'],
  ['/v3/election/proclaim', api.ELECTION.proclaim.path, 'Proclaim'],
  ['/v3/election/leader', api.ELECTION.leader.path, 'Leader'],
  ['/v3/election/observe', api.ELECTION.observe.path, 'Leader'],
  ['/v3/election/resign', api.ELECTION.resign.path, 'Resign'],
];
