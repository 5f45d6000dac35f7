// The routes of jobs, groups and drains. api.ts describes them.
import { setImmediate as nextIteration } from 'node:timers/promises';
import { type Folder, folderOf, type Kind, nameOf } from '@lockstep/controller';
import type { Sliced } from '@lockstep/model';
import { caughtUp, keyBytes } from '@lockstep/replica';
import { countBytes } from '../clients/admin-client.ts';
import { inSlices } from '../replica-calls.ts';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import { drained, sendHeaders } from '../send.ts';
import { mayReadKey } from '../tenants/tenant-scope.ts';
import type { JobDetails } from './api.ts';
import type { Holders } from './drain-effect.ts';
import { actOnDrain, drainView, keyOfDrain } from './drains.ts';
import { groupView } from './group-view.ts';
import { actOnJob, noSuchJob } from './job-actions.ts';
import { jobDetails, jobView } from './job-view.ts';
import { foldersOf, type WorkSource } from './source.ts';

const LISTS = ['jobs', 'groups', 'drains'];
const CHUNK_CHARACTERS = 64 * 1024;

/** A view also shows the holders of locks beside the folder, so the caller must own the name. */
const maySee = ({ store }: WorkSource, { tenant }: ApiCall, folder: Folder): boolean =>
  mayReadKey(tenant, store, nameOf(folder));

/** Pieces of JSON. A step that has no text yet yields nothing. */
type Pieces = Generator<unknown, void, void>;

function* listPieces(source: WorkSource, call: ApiCall): Pieces {
  const { query, tenant } = call;
  const [prefix, only] = [keyBytes(query.get('prefix') ?? ''), query.get('only')];
  const name = query.has('name') ? keyBytes(query.get('name')!) : undefined;
  const isListed = (list: string): boolean => !only || only === list;
  function folders(kind: Kind): Folder[] {
    if (!isListed(`${kind}s`)) return [];
    const isWanted = (one: Folder): boolean => one.startsWith(prefix) && maySee(source, call, one);
    if (name === undefined) return foldersOf(source, kind, isWanted);
    return [folderOf(kind, name)].filter(isWanted);
  }
  let separator = '';
  function item(view: object | undefined): string {
    const text = view ? separator + JSON.stringify(view) : '';
    if (view) separator = ',';
    return text;
  }

  const [now, drains] = [source.now(), source.index().drains()];
  yield `{"now":${now.wall},"jobs":[`;
  for (const folder of folders('job')) yield item(jobView(source, folder, now, drains));
  separator = '';
  yield '],"groups":[';
  for (const folder of folders('group')) yield item(yield* groupView(source, folder));
  separator = '';
  yield '],"drains":[';
  const holders: Holders = new Map();
  const keyed = isListed('drains') && name === undefined ? drains : [];
  for (const drain of keyed.toSorted((a, b) => (keyOfDrain(a) < keyOfDrain(b) ? -1 : 1))) {
    const overlaps = drain.prefix.startsWith(prefix) || prefix.startsWith(drain.prefix);
    if (overlaps && mayReadKey(tenant, source.store, drain.prefix)) {
      yield item(yield* drainView(source, drain, holders));
    }
  }
  yield ']}\n';
}

function* nextChunk(pieces: Pieces): Sliced<string> {
  let chunk = '';
  while (chunk.length < CHUNK_CHARACTERS) {
    const { done, value } = pieces.next();
    if (done) break;
    if (typeof value === 'string') chunk += value;
    yield;
  }
  return chunk;
}

/** A plan of a few bytes can stand for 65,536 partitions, so the list is never in memory whole. */
async function sendList(source: WorkSource, call: ApiCall): Promise<undefined> {
  const { query, response } = call;
  if (!LISTS.includes(query.get('only') || 'jobs')) {
    throw new ApiError(400, `only must be one of ${LISTS.join(', ')}`);
  }
  await caughtUp(source.replica);
  sendHeaders(response);
  const pieces = listPieces(source, call);
  for (;;) {
    const chunk = await inSlices(call, nextChunk(pieces));
    if (chunk === '') break;
    if (!response.write(chunk)) await drained(response);
    await nextIteration();
  }
  response.end();
  countBytes(response.req.socket);
}

async function details(source: WorkSource, call: ApiCall): Promise<JobDetails> {
  const name = call.query.get('name');
  if (!name) throw new ApiError(400, 'name must name a job');
  const folder = folderOf('job', keyBytes(name));
  await caughtUp(source.replica);
  const job = maySee(source, call, folder) && jobDetails(source, folder);
  if (!job) throw noSuchJob(folder);
  return job;
}

export const workRoutes = (source: WorkSource): ApiRoute[] => [
  { method: 'GET', path: '/api/work', tenants: true, answer: (call) => sendList(source, call) },
  { method: 'GET', path: '/api/job', tenants: true, answer: (call) => details(source, call) },
  {
    method: 'POST',
    path: '/api/job',
    tenants: true,
    auditsTenants: true,
    answer: (call) => actOnJob(source, call),
  },
  {
    method: 'POST',
    path: '/api/drains',
    tenants: true,
    auditsTenants: true,
    answer: (call) => actOnDrain(source, call),
  },
];
