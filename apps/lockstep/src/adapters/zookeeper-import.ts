import {
  IMPORT_BATCH_BYTES_MAX,
  ImportRefusal,
  ReplicaImportTarget,
} from '@lockstep/adapter-zookeeper';
import { type ApiCall, ApiError, type ApiRoute } from '@lockstep/admin';
import type { Replica } from '@lockstep/replica';

/** An import has hundreds of steps, so the audit log gets the first and then one per interval. */
const AUDIT_INTERVAL_MS = 60_000;
/** Allows for base64 and the surrounding JSON. */
const BODY_BYTES_MAX = Math.ceil(IMPORT_BATCH_BYTES_MAX * 1.4);

/** The steps of `lockstep import zookeeper`. All are POST, which only administrators may send. */
export function importRoutes(replica: Replica): ApiRoute[] {
  const target = new ReplicaImportTarget(replica);
  let audited = { caller: '', atMs: Number.NEGATIVE_INFINITY };
  const audit = (call: ApiCall, action: string): void => {
    const { source, reason } = call.body;
    audited = { caller: call.caller, atMs: performance.now() };
    call.audit({ action, subject: textOf(source) ?? 'ZooKeeper', reason: textOf(reason) });
  };
  const step = (name: string, run: (call: ApiCall) => Promise<unknown>): ApiRoute => ({
    method: 'POST',
    path: `/api/zookeeper/import/${name}`,
    bodyBytesMax: BODY_BYTES_MAX,
    async answer(call) {
      const result = await run(call).catch((error: unknown) => {
        throw error instanceof ImportRefusal ? new ApiError(409, error.message) : error;
      });
      const isRecent = performance.now() - audited.atMs < AUDIT_INTERVAL_MS;
      if (!isRecent || audited.caller !== call.caller) audit(call, 'import znodes');
      return result ?? {};
    },
  });
  return [
    step('begin', async (call) => {
      const replace = call.body.replace === true;
      await target.begin(replace);
      audit(call, replace ? 'replace znodes' : 'import znodes');
    }),
    step('nodes', async (call) => target.addNodes(batchOf(call))),
    step('types', async (call) => target.setTypes(batchOf(call))),
    step('checksum', () => target.checksum()),
    step('revision', async ({ body: { zxid } }) => {
      if (typeof zxid !== 'number') throw new ApiError(400, '`zxid` must be a number');
      return { revision: await target.raiseRevision(zxid) };
    }),
  ];
}

const textOf = (value: unknown): string | undefined =>
  typeof value === 'string' ? value.slice(0, 1000) : undefined;

function batchOf({ body: { batch } }: ApiCall): Uint8Array {
  if (typeof batch !== 'string') throw new ApiError(400, '`batch` must be base64 text');
  return Buffer.from(batch, 'base64');
}
