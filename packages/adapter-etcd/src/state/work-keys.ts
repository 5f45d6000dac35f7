// The index of jobs and groups among etcd's keys.
import { type Folder, WorkIndex } from '@lockstep/controller';
import type { ByteString } from '@lockstep/model';
import type { KeyspaceIndex, LiveRecord } from '@lockstep/state-machine';

type Listener = (
  key: ByteString,
  subject: Folder | undefined,
  deleted: LiveRecord | undefined,
) => void;

export class WorkKeys extends WorkIndex implements KeyspaceIndex {
  /** Called inside a transaction, which may yet be undone. So it must only ask for a later look. */
  listener: Listener | undefined;

  changed(key: ByteString, before: LiveRecord | undefined, after: LiveRecord | undefined): void {
    const subject = this.note(key, Number(after !== undefined) - Number(before !== undefined));
    if (subject === undefined && this.isEmpty) return;
    this.listener?.(key, subject, after === undefined ? before : undefined);
  }
}
