import { execFile } from 'node:child_process';
import type { Logger } from 'pino';

const NOTIFY_MS_MAX = 30_000;

/**
 * Ends the start of a unit with `Type=notify`. Node.js has no Unix datagram sockets, so a child
 * process sends the message. systemd drops it silently unless the unit allows that.
 */
export function notifySystemd(log: Logger): void {
  if (!process.env.NOTIFY_SOCKET) return;
  execFile('systemd-notify', ['--ready'], { timeout: NOTIFY_MS_MAX }, (error) => {
    if (error === null) {
      log.info('Sent READY=1 to systemd. A unit with User= needs NotifyAccess=all to receive it.');
    } else {
      const why = error.message.trim().split('\n').at(-1);
      log.warn(`Cannot send READY=1 to systemd: ${why}. Set Type=exec in the unit.`);
    }
  });
}
