export { LocalImage } from '../deprecated.ts';
export { LocalCheckpoint } from './local-checkpoint.ts';
export {
  createLocalReplica,
  type LocalReplica,
  type LocalReplicaOptions,
} from './local-replica.ts';
