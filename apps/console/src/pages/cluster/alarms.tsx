import type { Alarm } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { sentence } from '../../text/format.ts';
import { Badge } from '../../widgets/badge.tsx';
import { Command } from '../../widgets/command.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Message, Text } from '../../widgets/text.tsx';
import { WorkLink } from '../../widgets/work-link.tsx';

export function Alarms({ alarms }: { readonly alarms: readonly Alarm[] }): VNode | null {
  if (alarms.length === 0) return null;
  return (
    <ul class="alarms" aria-label="Alarms">
      {alarms.map(({ id, level, member, reason, remedy, command }) => (
        <li key={`${id} ${member}`} class={`notice ${level}`}>
          <Icon name="warning" />
          <div>
            <p>
              <strong>
                <Message text={sentence(reason)} />
              </strong>{' '}
              <Badge tone={level}>
                <Text value={member === undefined ? id : `${id} · ${member}`} />
              </Badge>
            </p>
            <p>
              <Message text={sentence(remedy)} /> <WorkLink id={id} />
            </p>
            <Command text={command} />
          </div>
        </li>
      ))}
    </ul>
  );
}
