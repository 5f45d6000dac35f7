import type { VNode } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import { KeyTree } from '../../state/key-tree.ts';
import { loadProtocols, type Protocol, useKeySets } from '../../state/protocols.ts';
import { useRoute } from '../../state/route.ts';
import { Choice } from '../../widgets/choice.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Empty, Loading } from '../../widgets/placeholder.tsx';
import { SearchBox } from '../../widgets/search-box.tsx';
import { KeyPanel, selectKey } from './key-panel.tsx';
import { TreeList } from './tree-list.tsx';

/** Waits for a pause in the typing of a prefix. */
const LOAD_DELAY_MS = 120;

export function KeysPage(): VNode {
  const { protocol: name } = useRoute().params;
  const protocols = useKeySets();
  useEffect(loadProtocols, []);
  if (protocols.length === 0) return <Loading what="keys" />;
  // A set of keys is listed only while it has keys. For other names the member returns an error.
  const listed = name === undefined ? protocols[0] : protocols.find((one) => one.name === name);
  const protocol = listed ?? { name: name!, history: false };
  return <Keys protocol={protocol} />;
}

function Keys({ protocol }: { readonly protocol: Protocol }): VNode {
  const { q = '', key } = useRoute().params;
  const protocols = useKeySets();
  const tree = useMemo(() => new KeyTree(protocol.name, q, key), [protocol.name, q]);
  useEffect(() => {
    const timer = setTimeout(() => tree.reload(), q === '' ? 0 : LOAD_DELAY_MS);
    return () => clearTimeout(timer);
  }, [tree]);
  return (
    <div class={key === undefined ? 'page split keys-page' : 'page split keys-page has-panel'}>
      <div class="list">
        <header class="page-header">
          <h1>Keys</h1>
          <Choice
            label="Protocol"
            options={protocols.map(({ name }) => [name, name])}
            value={protocol.name}
            onChange={(name) => selectKey(name, undefined)}
          />
        </header>
        <div class="toolbar">
          <SearchBox label="Key prefix" />
          <button type="button" class="button" onClick={() => tree.reload()}>
            <Icon name="refresh" />
            Reload
          </button>
        </div>
        <TreeList
          tree={tree}
          prefix={q}
          selected={key}
          onSelect={(next) => selectKey(protocol.name, next)}
        />
      </div>
      {key === undefined ? (
        <div class="card no-selection">
          <Empty icon="value" title="No key selected">
            <p>Select a key to see its value{protocol.history && ' and compare its revisions'}.</p>
          </Empty>
        </div>
      ) : (
        <KeyPanel key={`${protocol.name} ${key}`} protocol={protocol} name={key} />
      )}
    </div>
  );
}
