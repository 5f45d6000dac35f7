export { LoopbackHub, LoopbackNetwork } from './loopback.ts';
