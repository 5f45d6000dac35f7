// @module-tag search

// The Node.js and Python clients join a service that already has gRPC and protobuf packages.
import { copyFileSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { useMember } from '../../../../packages/client/test/harness.ts';
import { PYTHON_CLIENT, wheelArguments } from '../../../../scripts/workspace.js';
import { temporaryDirectory } from '../../../support/directories.ts';
import { PYTHON } from '../../../support/python-client.ts';
import { isLong } from '../../../support/rounds.ts';
import { installLibraries, ROOT, run } from '../../../support/tarballs.ts';

const here = (file: string): string => join(import.meta.dirname, file);
const { dependencies } = JSON.parse(
  readFileSync(join(ROOT, 'packages/client/package.json'), 'utf8'),
);
const PROTOBUF = '@bufbuild/protobuf';
const pyproject = readFileSync(join(PYTHON_CLIENT, 'pyproject.toml'), 'utf8');
const REQUIRED = [.../^dependencies = .*/m.exec(pyproject)![0].matchAll(/"(\w+)>=([\d.]+)/g)];

describe.runIf(isLong)('a service', { timeout: 600_000 }, () => {
  const member = useMember();

  // npm gives the client its own @bufbuild/protobuf, so it allows any.
  it.each([
    [
      'oldest',
      [
        '@grpc/grpc-js@1.6.12',
        'protobufjs@6.11.4',
        `${PROTOBUF}@1.10.0`,
        '@opentelemetry/api@1.0.0',
      ],
    ],
    ['same', ['@grpc/grpc-js', 'protobufjs', `${PROTOBUF}@${dependencies[PROTOBUF]}`]],
    [
      'newest',
      ['@grpc/grpc-js', 'protobufjs', PROTOBUF, '@opentelemetry/api'].map((one) => `${one}@latest`),
    ],
  ])('in Node.js works with the %s packages', async (age, packages) => {
    const project = temporaryDirectory(onTestFinished, 'node-host-');
    await installLibraries(project, ['client'], ['--save-exact', ...packages]);
    // This fails if a version is outside any package's range.
    await run(project, 'npm', 'ls', '--all');
    copyFileSync(here('service.mjs'), join(project, 'service.mjs'));
    const output = await run(project, process.execPath, 'service.mjs', member.address, `js-${age}`);
    expect(output).toBe('second\n');
  });

  it.each([
    ['oldest', ['grpcio==1.84.0', ...REQUIRED.map(([, name, least]) => `${name}==${least}`)]],
    ['newest', ['grpcio', ...REQUIRED.map(([, name]) => name!)]],
  ])('in Python works with the %s packages, and keeps their versions', async (age, packages) => {
    const project = temporaryDirectory(onTestFinished, 'python-host-');
    const python = join(project, 'venv/bin/python');
    const pip = (...words: string[]) =>
      run(project, python, '-m', 'pip', '--disable-pip-version-check', ...words);
    await run(project, 'python3', '-m', 'venv', 'venv');
    await pip('install', '--no-compile', '--only-binary=:all:', ...packages);
    const before = await pip('freeze');
    await run(project, PYTHON, ...wheelArguments(project), '--no-build-isolation');
    await pip('install', readdirSync(project).find((file) => file.endsWith('.whl'))!);
    expect(await pip('freeze', '--exclude', 'lockstep-client')).toBe(before);
    const output = await run(project, python, here('service.py'), member.address, `py-${age}`);
    expect(output).toBe('second\n');
  });
});
