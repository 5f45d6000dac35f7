// Writes the node's images into a directory: `node --import tsx images.ts DIRECTORY`.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { buildahIn, buildImage } from '../../scripts/image.js';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { pack, ROOT } from '../support/tarballs.ts';
import { TOOLS } from '../support/tools.ts';

const directory = process.argv[2]!;
const work = join(directory, 'work');

const buildah = buildahIn(work);
const pause = await buildah('from', 'scratch');
await buildah('add', pause, join(TOOLS, 'kubernetes-node/debian/usr/bin/catatonit'), '/pause');
await buildah('config', '--entrypoint', '["/pause", "-P"]', pause);
await buildah('commit', '--rm', pause, `docker-archive:${directory}/pause.tar:pause:local`);

const { main, missing } = previousBuild(RELEASES.find(({ version }) => version === '0.5.0'));
if (main === undefined) throw new Error(missing);
for (const [tag, clone] of Object.entries({ current: ROOT, '0.5.0': join(main, '../../../..') })) {
  const [tarball] = await pack(clone, work);
  await buildImage({
    tarball: tarball!,
    tag: `lockstep-server:${tag}`,
    archive: join(directory, `${tag}.tar`),
    base: join(TOOLS, 'machine/base.tar'),
  });
}
rmSync(work, { recursive: true });
