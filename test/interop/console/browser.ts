import { type Browser, chromium } from 'playwright-core';
import type { Member } from '../../support/cluster.ts';
import { which } from '../../support/tools.ts';

/** A browser can starve the members, and one that loses its quorum drops its waiting clients. */
export const PATIENT_MEMBERS = ['--election-timeout', '3s'];

/** The browser resolves it to loopback, but does not treat it as a secure origin. */
export const PLAIN_HOST = 'console.test';

/** Starts the Chromium on the PATH, without its connections to other hosts. */
export function launchBrowser(): Promise<Browser> {
  const executablePath = which('chromium');
  if (executablePath === undefined) throw new Error('chromium is not on the PATH');
  const args = [
    '--disable-gpu',
    '--disable-quic',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
    `--host-resolver-rules=MAP ${PLAIN_HOST} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1`,
  ];
  return chromium.launch({ executablePath, args });
}

export const consoleOf = (member: Member): string => `http://127.0.0.1:${member.ports.admin}/`;
