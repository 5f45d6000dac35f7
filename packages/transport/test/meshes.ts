import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { type Mesh, type MeshOptions, openMesh } from '../src/index.ts';
import { probe } from './network-suite.ts';

export const CLUSTER = '00000000000000aa';

export function listen(member: number, options: Partial<MeshOptions>): Promise<Mesh> {
  const identity = { cluster: CLUSTER, member, incarnation: 1, dataDirectory: `uuid-${member}` };
  return promisify(openMesh)({ listen: '127.0.0.1:0', ...identity, ...options });
}

/** A started member, which is closed when the test ends. */
export async function startMesh(member: number, options: Partial<MeshOptions>) {
  const mesh = await listen(member, options);
  const close = () => new Promise<void>((done) => mesh.close(done));
  onTestFinished(close);
  const heard = probe(mesh);
  mesh.start(heard.handler);
  return { mesh, close, ...heard };
}
