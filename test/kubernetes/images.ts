// Writes the node's images into a directory: `node images.ts DIRECTORY [SCENARIO]`.
import { existsSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { buildahIn, buildImage } from '../../scripts/image.js';
import { PREVIOUS } from '../support/previous-build.ts';
import { pack, ROOT } from '../support/tarballs.ts';
import { TOOLS } from '../support/tools.ts';
import { cloneOf } from './releases.ts';

const directory = process.argv[2]!;
const scenario = process.argv[3] ?? 'upgrades';
const work = join(directory, 'work');

const buildah = buildahIn(work);
const pause = await buildah('from', 'scratch');
await buildah('add', pause, join(TOOLS, 'kubernetes-node/debian/usr/bin/catatonit'), '/pause');
await buildah('config', '--entrypoint', '["/pause", "-P"]', pause);
await buildah('commit', '--rm', pause, `docker-archive:${directory}/pause.tar:pause:local`);

const base = join(TOOLS, 'machine/base.tar');
async function build(tag: string, clone: string, archive: string): Promise<void> {
  const [tarball] = await pack(clone, work);
  const draft = `${archive}.part`;
  await buildImage({
    tarball: tarball!,
    tag: `lockstep-server:${tag}`,
    archive: draft,
    base,
    clone,
  });
  renameSync(draft, archive);
}

await build('current', ROOT, join(directory, 'current.tar'));
for (const version of scenario === 'upgrades' ? [PREVIOUS] : []) {
  const cached = join(TOOLS, `kubernetes-node/lockstep-${version}.tar`);
  if (!existsSync(cached)) await build(version, cloneOf(version), cached);
  symlinkSync(cached, join(directory, `${version}.tar`));
}
rmSync(work, { recursive: true });
