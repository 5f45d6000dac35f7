"""A service that has its own gRPC and protobuf packages, and reads through them what we wrote."""

import sys

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool
from google.protobuf.wrappers_pb2 import BytesValue

import lockstep

# The program's own messages may have any name, including those of the client's.
own = descriptor_pb2.FileDescriptorProto(name="lockstep.proto")
own.message_type.add(name="KeyValue")
descriptor_pool.Default().Add(own)

endpoints, key = sys.argv[1:]
with lockstep.connect(endpoints) as client, grpc.insecure_channel(endpoints) as channel:
    config = client.config(key, len)
    with client.lock(f"{key}-lock") as hold:
        hold.commit({key: "first"})
    next(size for size in config if size == 1)
    client.put(key, "second", if_revision=client.entry(key).revision)
    # A range request has its key in field 1, too. The reply ends with the value and the count.
    read = channel.unary_unary("/etcdserverpb.KV/Range", BytesValue.SerializeToString)
    print(read(BytesValue(value=key.encode()))[-8:-2].decode())
