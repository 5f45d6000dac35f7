import type { DrainView, WorkList } from '@lockstep/admin/api';
import { shownName } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { get } from '../../client/requests.ts';
import { linkTo } from '../../state/route.ts';
import { hostOf } from '../../text/work.ts';
import { Choice } from '../../widgets/choice.tsx';
import { Name } from '../../widgets/text.tsx';
import { WorkButton, WorkDialog } from './work-dialog.tsx';

const drainsOf = async (who: string): Promise<DrainView[]> =>
  (await get<WorkList>('work?only=drains')).drains.filter((one) => one.who === who);

interface Instance {
  readonly owner: string;
  readonly name?: string | undefined;
}

export function DrainDialog({ instance }: { readonly instance?: Instance }): VNode {
  const [who, setWho] = useState(instance?.owner ?? '');
  const choices = [
    [instance?.owner, 'This process'],
    [instance && hostOf(instance.owner), 'Its host'],
    [instance?.name, 'Its name'],
  ].filter((one): one is [string, string] => Boolean(one[0]));
  const done = `${shownName(who)} gets no more work until you let it back.`;
  const verify = async (): Promise<string | undefined> =>
    (await drainsOf(who)).length > 0 ? done : undefined;
  return (
    <WorkDialog
      title={instance ? 'Drain this instance?' : 'Drain an instance or a host?'}
      action="Drain"
      request={{ action: 'drain', who }}
      done={done}
      isBlocked={who === ''}
      verify={verify}
    >
      {instance === undefined && (
        <label class="field">
          Owner, host or name
          <input
            autofocus
            required
            autocomplete="off"
            spellcheck={false}
            onInput={(event) => setWho(event.currentTarget.value.trim())}
          />
          <small>Such as web-1:412 for one process, or web-1 for all on that host.</small>
        </label>
      )}
      {choices.length > 1 && (
        <Choice label="What to drain" options={choices} value={who} onChange={setWho} />
      )}
      <p>
        {who === '' ? 'It' : <Name value={who} />} finishes its runs and gives up its partitions, in
        all your jobs and groups. It gets no more work until you let it back.
        {who === instance?.owner && hostOf(who) && ' A restarted process is not drained.'}
      </p>
    </WorkDialog>
  );
}

export function UndrainDialog({ drain: { who, prefix } }: { readonly drain: DrainView }): VNode {
  const verify = async (): Promise<string | undefined> =>
    (await drainsOf(who)).some((one) => one.prefix === prefix) ? undefined : 'The drain has ended.';
  return (
    <WorkDialog
      title="Let it back?"
      action="Let back"
      request={{ action: 'undrain', who, prefix }}
      verify={verify}
      isGentle
    >
      <p>
        <Name value={who} /> gets runs and partitions again, unless another drain also names it.
      </p>
    </WorkDialog>
  );
}

/** A drain may name a whole host, so it is ended where it is listed. */
export const DrainButton = (props: Instance & { readonly isDrained: boolean }): VNode =>
  props.isDrained ? (
    <a class="small" href={linkTo('jobs', { show: 'drains' })}>
      See its drain
    </a>
  ) : (
    <WorkButton dialog={<DrainDialog instance={props} />}>Drain…</WorkButton>
  );
