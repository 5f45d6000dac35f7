import {
  type BinaryReader,
  BinaryWriter,
  copyBytes,
  ProcedureFamily,
  toByteString,
  utf8Bytes,
  writeCommandHead,
} from '@lockstep/model';
import type { Extension, KeyspaceDefinition, Procedure } from '@lockstep/state-machine';
import { World } from '../test/test-world.ts';

/**
 * Measures three whole replicas in one thread, on in-memory storage and virtual time, with a closed
 * loop of 256-byte commands. Prints the best of several intervals, to reduce noise.
 * node --conditions=@lockstep/source --import tsx bench/replicas.ts [in flight] [commands]
 * [follower]
 */
const space: KeyspaceDefinition<Uint8Array> = {
  id: 200,
  name: 'bench',
  history: false,
  ordered: true,
  codec: {
    encode: (writer, value) => void writer.bytes(value),
    decode: (reader) => copyBytes(reader.bytes()),
    sizeBytes: (value) => value.length,
  },
};

const put: Procedure<{ key: string; value: Uint8Array }, number> = {
  id: ProcedureFamily.Redis + 201,
  version: 1,
  name: 'bench.put',
  readOnly: false,
  decode: (reader: BinaryReader) => ({ key: reader.byteString(), value: copyBytes(reader.rest()) }),
  run: (tx, { key, value }) => tx.put(space, key, value).modRevision,
};

const extension: Extension = { name: 'bench', keyspaces: [space], procedures: [put] };

const inFlight = Number(process.argv[2] ?? 1000);
const total = Number(process.argv[3] ?? 200_000);
const throughFollower = process.argv[4] === 'follower';

const world = new World({ extensions: [extension] });
const leader = world.elect();
const { replica } = throughFollower ? world.followers()[0]! : leader;
const value = new Uint8Array(256).fill(7);
const writer = new BinaryWriter(512);
let submitted = 0;
let applied = 0;

function command(i: number): Uint8Array {
  writeCommandHead(writer, put.id, put.version);
  writer.byteString(toByteString(utf8Bytes(`key-${i % 10_000}`))).raw(value);
  return writer.cut();
}

const waiter = {
  applied: () => {
    applied++;
    if (submitted < total) replica.submit(command(submitted++), waiter);
  },
  failed: (error: Error) => {
    throw error;
  },
};

const INTERVALS = 10;
let perSecond = 0;
let microseconds = Number.POSITIVE_INFINITY;
let iteration = 0;
while (submitted < inFlight) replica.submit(command(submitted++), waiter);
for (let interval = 1; interval <= INTERVALS; interval++) {
  const before = applied;
  const startMs = performance.now();
  const startCpu = process.cpuUsage();
  for (; applied < (total * interval) / INTERVALS; iteration++) {
    world.time.step();
    if (iteration % 100 === 0) world.time.advance(1);
  }
  const { user, system } = process.cpuUsage(startCpu);
  const count = applied - before;
  perSecond = Math.max(perSecond, (count * 1000) / (performance.now() - startMs));
  microseconds = Math.min(microseconds, (user + system) / count);
}
console.log(
  `${inFlight} in flight through the ${throughFollower ? 'follower' : 'leader'}: ` +
    `${Math.round(perSecond)} commits/s on three replicas in one thread, ` +
    `${microseconds.toFixed(1)} µs of CPU each`,
);
