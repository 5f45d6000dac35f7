import { etcdExtension } from '@lockstep/adapter-etcd';
import { redisExtension } from '@lockstep/adapter-redis';
import { zookeeperExtension } from '@lockstep/adapter-zookeeper';

/** What the doors contribute to the state machine, the same wherever a state is made or read. */
export const EXTENSIONS = [etcdExtension, zookeeperExtension, redisExtension];
