import type { VNode } from 'preact';
import type { KeyTree, TreeRow } from '../../state/key-tree.ts';
import { useStore } from '../../state/store.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Empty, Failure, Loading } from '../../widgets/placeholder.tsx';
import { type Column, RowList } from '../../widgets/row-list.tsx';

const COLUMN: Column<TreeRow> = {
  name: 'entry',
  title: 'Key',
  cell: ({ kind, label, depth, isOpen }) => (
    <span class={`tree-${kind}`} style={{ '--depth': depth }}>
      {kind === 'folder' && <Icon name={isOpen ? 'down' : 'right'} />}
      {kind === 'key' && <Icon name="value" />}
      <ClippedText value={label} />
    </span>
  ),
};

interface Props {
  readonly tree: KeyTree;
  readonly prefix: string;
  readonly selected: string | undefined;
  readonly onSelect: (key: string) => void;
}

export function TreeList({ tree, prefix, selected, onSelect }: Props): VNode {
  const { rows, root } = useStore(tree);
  const open = ({ kind, key, isOpen }: TreeRow): void => {
    if (kind === 'key') onSelect(key);
    else if (kind === 'folder') tree.setOpen(key, !isOpen);
    else void tree.loadMore(key);
  };
  let placeholder = <Empty icon="keys" title={prefix ? 'No key has this prefix' : 'No keys'} />;
  if (root?.error) placeholder = <Failure error={root.error} />;
  else if (root === undefined || root.isLoading) placeholder = <Loading what="keys" />;
  return (
    <RowList
      name="keys"
      columns={[COLUMN]}
      rows={rows}
      selectedId={selected === undefined ? undefined : `key ${selected}`}
      filterKey={prefix}
      placeholder={placeholder}
      onOpen={open}
      tree={{
        attributes: ({ kind, depth, isOpen }) => ({
          'aria-level': depth + 1,
          'aria-expanded': kind === 'folder' ? isOpen : undefined,
        }),
        setOpen: ({ kind, key }, isOpen) => kind === 'folder' && tree.setOpen(key, isOpen),
      }}
    />
  );
}
