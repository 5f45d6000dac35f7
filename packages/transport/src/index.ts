export { decodeFrame, encodeFrame } from './codec.ts';
export type { Handshake } from './handshake.ts';
export { lookupAs } from './locations.ts';
export { type Mesh, type MeshOptions, openMesh } from './mesh.ts';
export { lookupPeer } from './peer-lookup.ts';
export type * from './peer-message.ts';
export { LoopbackHub, LoopbackNetwork } from './testing/loopback.ts';
