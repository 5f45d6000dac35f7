// Former names of exports.
export {
  /** @deprecated Use `ZookeeperServer`. */
  ZookeeperServer as ZooKeeperDoorCore,
} from './core.ts';
export {
  /** @deprecated Use `startZookeeperServer`. */
  startZookeeperServer as startZookeeperDoor,
  /** @deprecated Use `ZookeeperServerCounts`. */
  type ZookeeperServerCounts as DoorCounts,
  /** @deprecated Use `ZookeeperServerHandle`. */
  type ZookeeperServerHandle as ZooKeeperDoor,
} from './listener.ts';
export type {
  /** @deprecated Use `ZookeeperServerOptions`. */
  ZookeeperServerOptions as ZooKeeperDoorOptions,
} from './local/settings.ts';
export {
  /** @deprecated Use `ZOOKEEPER_PROTOCOL`. */
  ZOOKEEPER_PROTOCOL as ZOOKEEPER_DOOR,
  /** @deprecated Use `ZookeeperEvent`. */
  type ZookeeperEvent as DoorPayload,
} from './state/events.ts';
