// The floor: the least that three Node.js processes can do for one commit. The leader sends one
// record to both followers over TCP, all three write it durably, and the leader replies when its
// own write and one follower's are done. It serves one client with one SET in flight.
import { constants, openSync, writeFileSync, writeSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';

const RECORD_BYTES = 512;
const FILE_BYTES = 16 * 1024 * 1024;
const HOST = '127.0.0.1';

const [port, ...followerPorts] = process.argv.slice(2).map(Number);
const record = Buffer.alloc(RECORD_BYTES);
// Overwriting allocated blocks is the cheapest durable write: no metadata changes.
writeFileSync(`${port}.log`, Buffer.alloc(FILE_BYTES), { flush: true });
const file = openSync(`${port}.log`, constants.O_WRONLY | constants.O_DSYNC);
let written = 0;

function writeDurably(bytes: Buffer): void {
  writeSync(file, bytes, 0, bytes.length, written % FILE_BYTES);
  written += bytes.length;
}

/** Acknowledges each complete record with one byte. */
function follow(leader: Socket): void {
  leader.on('data', (bytes: Buffer) => {
    const complete = Math.floor(((written % RECORD_BYTES) + bytes.length) / RECORD_BYTES);
    writeDurably(bytes);
    leader.write('.'.repeat(complete));
  });
}

let client: Socket | undefined;
let committed = 0;
const followers = followerPorts.map((each) => {
  let acknowledged = 0;
  return connect({ port: each, host: HOST, noDelay: true }).on('data', (bytes: Buffer) => {
    acknowledged += bytes.length;
    for (; committed < acknowledged; committed++) client?.write('+OK\r\n');
  });
});

function lead(socket: Socket): void {
  socket.on('data', (request: Buffer) => {
    if (request.toString('latin1', 8, 11) !== 'set') {
      // The rest of a long value does not start a request.
      if (request[0] === '*'.charCodeAt(0)) socket.write('-ERR unknown command\r\n');
      return;
    }
    client = socket;
    request.copy(record);
    for (const follower of followers) follower.write(record);
    writeDurably(record);
  });
}

createServer({ noDelay: true }, (socket) => {
  socket.on('error', () => socket.destroy());
  if (followers.length > 0) lead(socket);
  else follow(socket);
}).listen(port, HOST);
