import type { Fault } from '../../support/faulty-cluster.ts';
import type { Deployment } from './deployments.ts';

export interface State {
  /** Clients list this node first. It is the one whose answers help them least. */
  readonly firstNode: number;
  /** A reader that draws its Sentinel is not given this node's. */
  readonly frozenNode?: number;
  readonly hasMajority: boolean;
  /** The programs that stay with Redis too. `--server redis` expects the same of them. */
  readonly staying?: readonly string[];
  enter(deployment: Deployment): Promise<void>;
}

const withFault = (fault: Fault, node: number, firstNode = node): State => ({
  firstNode,
  hasMajority: true,
  enter: (deployment) => deployment.inject(fault, node),
});

export const STATES: Readonly<Record<string, State>> = {
  healthy: { firstNode: 0, hasMajority: true, enter: async () => {} },
  'master-dead': withFault('kill', 0),
  'master-cut-off': withFault('reset', 0),
  'link-cut': { firstNode: 0, hasMajority: true, enter: (deployment) => deployment.cutLink() },
  'replica-dead': withFault('kill', 1),
  'replica-cut-off': withFault('reset', 1),
  // A frozen Sentinel gives no answers that could be judged.
  'replica-frozen': {
    ...withFault('freeze', 1, 2),
    frozenNode: 1,
    // By default it has no time limit for replies, and it does not listen for `+sdown`.
    staying: ['ioredis, replica'],
  },
  'no-majority': {
    firstNode: 2,
    hasMajority: false,
    async enter(deployment) {
      await Promise.all([0, 1].map((node) => deployment.inject('kill', node)));
    },
  },
  /** All nodes were killed, and only one is back. */
  starting: {
    firstNode: 2,
    hasMajority: false,
    async enter(deployment) {
      await Promise.all([0, 1, 2].map((node) => deployment.inject('kill', node)));
      deployment.start(2);
    },
  },
};
