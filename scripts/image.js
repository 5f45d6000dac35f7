// Builds deploy/Dockerfile with buildah, which needs no daemon.
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from './workspace.js';

/** @typedef {(...args: string[]) => Promise<string>} Buildah */

const STEP_MS_MAX = 1_800_000;

/** @type {(program: string, args: string[]) => Promise<string>} */
const run = async (program, args) =>
  (await promisify(execFile)(program, args, { cwd: ROOT, timeout: STEP_MS_MAX })).stdout.trim();

/**
 * A buildah that keeps its images in `directory`, apart from the user's own.
 * @type {(directory: string) => Buildah}
 */
export function buildahIn(directory) {
  const storage = ['--root', join(directory, 'images'), '--runroot', join(directory, 'run')];
  return (...args) => run('buildah', [...storage, ...args]);
}

/**
 * Stores a root file system under the name of the Dockerfile's base image.
 * @type {(buildah: Buildah, base: string) => Promise<void>}
 */
export async function importBase(buildah, base) {
  const container = await buildah('from', 'scratch');
  await buildah('add', container, resolve(base), '/');
  await buildah('config', '--env', 'PATH=/usr/local/bin:/usr/sbin:/usr/bin', container);
  await buildah('commit', '--rm', container, 'docker.io/library/node:26-bookworm-slim');
}

/**
 * Builds the image from a packed server, so that both hold the same files.
 * @param {object} options
 * @param {string} options.tarball the result of `npm pack`
 * @param {string} options.tag such as `lockstep-server:VERSION`
 * @param {string} options.archive the file to write, for `docker load` or `ctr images import`
 * @param {string | undefined} [options.base] a tar file to use instead of pulling the base image
 * @param {string} [options.clone] the checkout that was packed
 */
export async function buildImage({ tarball, tag, archive, base, clone = ROOT }) {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-image-'));
  const buildah = buildahIn(directory);
  try {
    const context = join(directory, 'context');
    cpSync(join(clone, 'deploy'), join(context, 'deploy'), { recursive: true });
    cpSync(tarball, join(context, 'lockstep-server-packed.tgz'));
    if (base !== undefined) await importBase(buildah, base);
    await buildah(
      ...['build', '--isolation=chroot', '--format=docker'],
      ...(base === undefined ? [] : ['--pull-never']),
      ...['-f', join(context, 'deploy', 'Dockerfile'), '-t', tag, context],
    );
    rmSync(archive, { force: true });
    await buildah('push', tag, `docker-archive:${resolve(archive)}:${tag}`);
  } finally {
    await buildah('rmi', '--all', '--force');
    rmSync(directory, { recursive: true, force: true });
  }
}
