// A service that has its own gRPC and protobuf packages, and reads through them what Lockstep wrote.
import grpc from '@grpc/grpc-js';
import { connect } from '@lockstep/client';
import protobuf from 'protobufjs';

const [endpoints, key] = process.argv.slice(2);
const client = await connect({ endpoints });
const config = await client.config(key, (keys) => keys.size);
await client.withLock(`${key}-lock`, (hold) => hold.commit([{ put: key, value: 'first' }]));
for await (const size of config) if (size === 1) break;
await client.put(key, 'second', { ifRevision: (await client.entry(key)).revision });
await client.close();

const { root } = protobuf.parse(`syntax = "proto3"; package etcdserverpb;
  message RangeRequest { bytes key = 1; }
  message KeyValue { string value = 5; }
  message RangeResponse { repeated KeyValue kvs = 2; }`);
const channel = new grpc.Client(endpoints, grpc.credentials.createInsecure());
channel.makeUnaryRequest(
  '/etcdserverpb.KV/Range',
  (request) => root.lookupType('RangeRequest').encode(request).finish(),
  (bytes) => root.lookupType('RangeResponse').decode(bytes),
  { key: Buffer.from(key) },
  (error, reply) => {
    console.log(error ?? reply.kvs[0].value);
    channel.close();
  },
);
