import { printable } from '@lockstep/model';
import pino, { type Logger } from 'pino';
import type { Settings } from '../settings/settings.ts';
import { type LogOutput, openStandardOutput } from './log-output.ts';

/** The member's log: one line of text for people, or JSON. Written synchronously: a member that
 * stops because of an invariant must not lose the line that says why. */
export function openMemberLog(settings: Settings): Logger {
  const output = openStandardOutput();
  const log = formatLog(settings, output);
  output.onDropped = (lines) => log.warn(`Dropped ${lines} log lines: stdout was full or closed.`);
  return log;
}

function formatLog(settings: Settings, destination: LogOutput): Logger {
  const level = settings['log-level'];
  if (settings['log-format'] === 'json') {
    const write = (line: string): void => void destination.write(`${printable(line.trimEnd())}\n`);
    return pino({ level, name: settings.name }, { write });
  }
  return pino(
    { level },
    {
      write(line: string) {
        const {
          time,
          level: severity,
          msg,
        } = JSON.parse(line) as {
          time: number;
          level: number;
          msg: string;
        };
        const label = pino.levels.labels[severity] ?? severity;
        const text = label === 'error' ? withStackFrames(msg) : printable(msg ?? '');
        destination.write(`${new Date(time).toISOString()} ${label} ${text}\n`);
      },
    },
  );
}

/** Only errors keep the lines of a stack trace. Clients cannot log at that level. */
const withStackFrames = (message = ''): string => message.split(FRAME).map(printable).join(FRAME);
const FRAME = '\n    at ';
