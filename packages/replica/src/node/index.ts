export { memberDirectoryOf } from './member-directory.ts';
export { type NodeMember, type NodeMemberOptions, openNodeMember } from './node-member.ts';
export { nodeClock, nodeRandom, nodeScheduler } from './ports.ts';
