export { encodePosition, POSITION_KEY } from '../checkpoint/checkpoint-writer.ts';
export { type EngineRule, engineContract } from './engine-contract.ts';
export { LocalCheckpoint } from './local-checkpoint.ts';
export {
  createLocalReplica,
  type LocalReplica,
  type LocalReplicaOptions,
} from './local-replica.ts';
