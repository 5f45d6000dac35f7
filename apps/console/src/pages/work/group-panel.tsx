import type { GroupView, InstanceState } from '@lockstep/admin/api';
import { shownName } from '@lockstep/model/names';
import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { setParams, useRoute } from '../../state/route.ts';
import type { Share } from '../../state/shares.ts';
import { formatCount, plural } from '../../text/format.ts';
import { partitionsText } from '../../text/work.ts';
import { Notice } from '../../widgets/notice.tsx';
import { Panel } from '../../widgets/panel.tsx';
import { Name, Text } from '../../widgets/text.tsx';
import { StateBadge } from './badges.tsx';
import { DrainButton } from './drain-dialogs.tsx';
import { lookOfShare } from './share-list.tsx';

const HOLDERS_SHOWN = 50;
const RANGES_MAX = 40;

const MEANINGS: Partial<Record<InstanceState, string>> = {
  'warming-up': 'It is new, and earns its share step by step.',
  silent: 'It does not answer, and has lost its share. Its locks stay until its lease ends.',
  duplicate: 'Another live instance has its name, and works instead. Give each its own name.',
  sick: 'All its work has failed. It gets a new trial later.',
};

const listed = (partitions: readonly number[]): string => partitionsText(partitions, RANGES_MAX);
const nameOf = (owner: string | undefined): string => shownName(owner ?? 'nobody');

const pair = (title: string, content: ComponentChildren): VNode => (
  <div>
    <dt>{title}</dt>
    <dd>{content}</dd>
  </div>
);

function Holder({ share }: { readonly share: Share }): VNode {
  const { owner = '', instance, held, leaving, awaited } = share;
  const meaning = instance ? MEANINGS[instance.state] : 'It is no live instance of this group.';
  return (
    <li class="holder-card">
      <div class="section-header">
        <p>
          <b>
            <Name value={owner} />
          </b>{' '}
          <StateBadge look={lookOfShare(share)} />
        </p>
        {instance && (
          <DrainButton
            owner={owner}
            name={instance.name}
            isDrained={instance.state === 'drained'}
          />
        )}
      </div>
      {meaning && <p class="muted small">{meaning}</p>}
      <dl class="pairs">
        {pair('Holds', listed(held) || 'nothing')}
        {leaving.length > 0 &&
          pair(
            'To move',
            leaving.slice(0, HOLDERS_SHOWN).map(({ to, partitions }, index) => (
              <p key={index}>
                {listed(partitions)} to <Name value={to ?? 'nobody'} />
              </p>
            )),
          )}
        {awaited.length > 0 && pair('To come', listed(awaited))}
        {instance && instance.failing.length > 0 && pair('Fails on', listed(instance.failing))}
        {instance?.name && pair('Name', <Name value={instance.name} />)}
        {instance?.value && pair('Value', <Name value={instance.value} />)}
        {instance?.isOld && pair('Library', '0.11.0, which reports no failures')}
      </dl>
      {instance?.error && (
        <pre class="value wrapped">
          <Text value={instance.error} verbatim />
        </pre>
      )}
    </li>
  );
}

function whereIs(typed: string, group: GroupView, shares: readonly Share[]): string {
  const partition = /^\d+$/.test(typed) ? Number(typed) : -1;
  const share = shares.find(({ held }) => held.includes(partition));
  if (share === undefined) return `Type a number from 0 to ${group.partitions - 1}.`;
  const heir = shares.find(({ awaited }) => awaited.includes(partition));
  const isLeaving = share.leaving.some(({ partitions }) => partitions.includes(partition));
  return [
    `Held by ${nameOf(share.owner)}.`,
    (heir || isLeaving) && `It is to move to ${nameOf(heir?.owner)}.`,
    group.failing.includes(partition) && 'It fails wherever it is tried.',
  ]
    .filter(Boolean)
    .join(' ');
}

function Group({ group, shares }: { group: GroupView; shares: readonly Share[] }): VNode {
  const { holder } = useRoute().params;
  const [typed, setTyped] = useState('');
  const { name, partitions, unheld, reserved, failing, moves, instances } = group;
  const isChosen = ({ id }: Share): number => Number(id === `${name} ${holder}`);
  const holders = shares
    .filter(({ owner }) => owner !== undefined)
    .sort((a, b) => isChosen(b) - isChosen(a));
  const figures = Object.entries({
    Partitions: partitions,
    Held: partitions - unheld.length,
    'To move': moves.reduce((sum, move) => sum + move.partitions.length, 0),
    Instances: instances.length,
  });
  return (
    <>
      {unheld.length > 0 && (
        <Notice tone="error" title={`Nobody holds ${plural(unheld.length, 'partition')}:`}>
          {listed(unheld)}.{instances.length === 0 && ' No instance is live. Start one.'}
          {reserved.slice(0, HOLDERS_SHOWN).map((seat) => (
            <span key={seat.name}>
              {' '}
              The restart of <Name value={seat.name} /> is awaited for {listed(seat.partitions)}.
            </span>
          ))}
        </Notice>
      )}
      {failing.length > 0 && (
        <Notice
          tone="error"
          icon="close"
          title={`The work on ${plural(failing.length, 'partition')} fails wherever it is tried:`}
        >
          {listed(failing)}. Fix the data or the code. The work is tried again by itself.
        </Notice>
      )}
      <dl class="facts">
        {figures.map(([title, count]) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>{formatCount(count)}</dd>
          </div>
        ))}
      </dl>
      <div class="find-partition">
        <label class="field">
          Find a partition
          <input
            inputMode="numeric"
            autocomplete="off"
            onInput={(event) => setTyped(event.currentTarget.value.trim())}
          />
        </label>
        <output class="small">
          {typed !== '' && <Text value={whereIs(typed, group, shares)} />}
        </output>
      </div>
      <ul class="holders" aria-label="Holders">
        {holders.slice(0, HOLDERS_SHOWN).map((share) => (
          <Holder key={share.id} share={share} />
        ))}
      </ul>
      {holders.length > HOLDERS_SHOWN && (
        <p class="muted small">
          and {formatCount(holders.length - HOLDERS_SHOWN)} more. Open a row to see its holder
          first.
        </p>
      )}
    </>
  );
}

const close = (): void => setParams({ name: undefined, holder: undefined }, 'push');

/** `shares` are those of all groups. */
export function GroupPanel({ name, shares }: { name: string; shares: readonly Share[] }): VNode {
  const own = shares.filter(({ group }) => group.name === name);
  return (
    <Panel kind="Group" name={name} onClose={close}>
      {own[0] ? (
        <Group group={own[0].group} shares={own} />
      ) : (
        <Notice tone="neutral" title="There is no such group." />
      )}
    </Panel>
  );
}
