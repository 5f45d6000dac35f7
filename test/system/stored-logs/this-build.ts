import { consulExtension } from '@lockstep/adapter-consul';
import { etcdExtension } from '@lockstep/adapter-etcd';
import { redisExtension } from '@lockstep/adapter-redis';
import { zookeeperExtension } from '@lockstep/adapter-zookeeper';
import { decodeEntry } from '@lockstep/model';
import { createStateMachine } from '@lockstep/state-machine';
import { type Build, firstDifference, type StoredLog } from './replay.ts';

const extensions = [etcdExtension, zookeeperExtension, redisExtension, consulExtension];
const THIS_BUILD: Build = { decodeEntry, createStateMachine, extensions };

export const differenceFrom = (log: StoredLog): string | undefined =>
  firstDifference(THIS_BUILD, log);
