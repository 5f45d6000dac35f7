// Former names of exports.
export {
  /** @deprecated Use `EtcdServerHandle`. */
  type EtcdServerHandle as EtcdDoorHandle,
  /** @deprecated Use `EtcdServerOptions`. */
  type EtcdServerOptions as EtcdDoorOptions,
  /** @deprecated Use `startEtcdServer`. */
  startEtcdServer as startEtcdDoor,
} from './listener.ts';
export {
  /** @deprecated Use `EtcdServer`. */
  EtcdServer as EtcdDoorCore,
  /** @deprecated Use `EtcdServerSettings`. */
  type EtcdServerSettings as EtcdDoorSettings,
} from './local/server.ts';
export type {
  /** @deprecated Use `EtcdPorts`. */
  EtcdPorts as DoorPorts,
} from './wire/call.ts';
