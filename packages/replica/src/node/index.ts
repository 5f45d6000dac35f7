export { memberDirectoryOf } from './member-directory.ts';
/** @public */
export { type NodeMember, type NodeMemberOptions, openNodeMember } from './node-member.ts';
export { nodeClock, nodeRandom } from './ports.ts';
