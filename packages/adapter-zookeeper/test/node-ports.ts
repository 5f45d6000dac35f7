export {
  nodeClock,
  nodeRandom,
  nodeScheduler,
} from '../../../apps/lockstep/src/member/node-ports.ts';
