export { decodeFrame, encodeFrame, FRAME_FORMAT } from './codec.ts';
export { type FeatureLevels, type Handshake, PEER_PROTOCOL } from './handshake.ts';
export { type Mesh, type MeshOptions, openMesh } from './mesh.ts';
export type { PeerTraffic } from './peer.ts';
export { lookupPeer } from './peer-lookup.ts';
export type * from './peer-message.ts';
export { LoopbackHub, LoopbackNetwork } from './testing/loopback.ts';
