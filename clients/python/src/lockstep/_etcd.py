"""The part of the etcd v3 protocol that the client uses. Field numbers are those of the wire.

The classes are built in a private pool. Generated code would tie the program to one release of
protobuf, and clash with the names of other etcd clients.
"""

from typing import Any, NamedTuple

from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass

# A request is given as a dict, and a reply is a protobuf message.
Fields = dict[str, Any]
Message = Any

SCHEMA = {
    "Header": "int64 revision 3",
    "KeyValue": "bytes key 1, int64 create_revision 2, int64 mod_revision 3, int64 version 4,"
    "bytes value 5, int64 lease 6",
    "Range": "bytes key 1, bytes range_end 2, int64 limit 3, int32 sort_order 5,"
    "int32 sort_target 6, int64 max_create_revision 13",
    "RangeReply": "Header header 1, repeated KeyValue kvs 2, bool more 3",
    "Put": "bytes key 1, bytes value 2, int64 lease 3",
    "Delete": "bytes key 1, bool prev_kv 3",
    "DeleteReply": "int64 deleted 2, repeated KeyValue prev_kvs 3",
    "Operation": "Range range 1, Put put 2, Delete delete 3",
    "Result": "RangeReply range 1, DeleteReply delete 3",
    "Compare": "int32 target 2, bytes key 3, int64 create_revision 5, int64 mod_revision 6",
    "Txn": "repeated Compare compare 1, repeated Operation success 2, repeated Operation failure 3",
    "TxnReply": "Header header 1, bool succeeded 2, repeated Result responses 3",
    "Pipeline": "uint32 id 1, bytes txn 2",
    "PipelineReply": "uint32 id 1, TxnReply txn 2, uint32 code 3, string details 4,"
    "uint32 keys_per_lease 5",
    "WatchCreate": "bytes key 1, bytes range_end 2, int64 start_revision 3, int64 watch_id 7",
    "WatchCancel": "int64 watch_id 1",
    "Watch": "WatchCreate create 1, WatchCancel cancel 2, WatchCancel progress 3",
    "Event": "bool deleted 1, KeyValue kv 2",
    "WatchReply": "Header header 1, int64 watch_id 2, bool created 3, bool canceled 4,"
    "string cancel_reason 6, repeated Event events 11",
    "Grant": "int64 ttl 1",
    "Lease": "int64 id 1, bool keys 2",
    "LeaseReply": "Header header 1, int64 id 2, int64 ttl 3",
    "TimeToLiveReply": "Header header 1, repeated bytes keys 5",
}
# How the JSON gateway's names differ, by message or by field.
JSON_NAMES = {"Operation": "request_{}", "Result": "response_{}", "Watch": "{}_request"}
JSON_WORDS = {"id": "ID", "ttl": "TTL", "delete": "delete_range"}


def build_classes() -> dict[str, Any]:
    # Unlike proto3, proto2 sends a field that is set to 0, which a comparison needs.
    file = FileDescriptorProto(name="lockstep.proto", syntax="proto2")
    for title, fields in SCHEMA.items():
        message = file.message_type.add(name=title)
        for *repeated, kind, name, number in map(str.split, fields.split(",")):
            field = message.field.add(name=name, number=int(number))
            field.json_name = JSON_NAMES.get(title, "{}").format(JSON_WORDS.get(name, name))
            field.label = field.LABEL_REPEATED if repeated else field.LABEL_OPTIONAL
            if kind in SCHEMA:
                field.type, field.type_name = field.TYPE_MESSAGE, f".{kind}"
            else:
                field.type = FieldDescriptorProto.Type.Value(f"TYPE_{kind.upper()}")
    pool: Any = DescriptorPool()
    pool.Add(file)
    return {title: GetMessageClass(pool.FindMessageTypeByName(title)) for title in SCHEMA}


CLASSES = build_classes()


class Method(NamedTuple):
    path: str
    request: str
    reply: str
    json_path: str = ""

    def encode(self, fields: Fields) -> bytes:
        return bytes(CLASSES[self.request](**fields).SerializeToString())

    def decode(self, data: bytes) -> Message:
        return CLASSES[self.reply].FromString(data)


RANGE = Method("/etcdserverpb.KV/Range", "Range", "RangeReply", "kv/range")
TXN = Method("/etcdserverpb.KV/Txn", "Txn", "TxnReply", "kv/txn")
WATCH = Method("/etcdserverpb.Watch/Watch", "Watch", "WatchReply", "watch")
GRANT = Method("/etcdserverpb.Lease/LeaseGrant", "Grant", "LeaseReply", "lease/grant")
REVOKE = Method("/etcdserverpb.Lease/LeaseRevoke", "Lease", "LeaseReply", "lease/revoke")
KEEP_ALIVE = Method("/etcdserverpb.Lease/LeaseKeepAlive", "Lease", "LeaseReply", "lease/keepalive")
TIME_TO_LIVE = Method(
    "/etcdserverpb.Lease/LeaseTimeToLive", "Lease", "TimeToLiveReply", "lease/timetolive"
)
PIPELINE = Method("/lockstep.Client/Pipeline", "Pipeline", "PipelineReply")
CHECK_OFFER = Method("/lockstep.Client/CheckOffer", "Txn", "TxnReply", "lockstep/checkoffer")

OLDEST_FIRST = {"sort_target": 2, "sort_order": 1}
NEWEST_FIRST = {"sort_target": 2, "sort_order": 2}


def created_at(key: bytes, revision: int) -> Fields:
    """Revision 0 means that the key does not exist."""
    return {"key": key, "target": 1, "create_revision": revision}


def modified_at(key: bytes, revision: int) -> Fields:
    return {"key": key, "target": 2, "mod_revision": revision}


def prefix_range(prefix: str) -> Fields:
    """UTF-8 has no byte 0xff, so the last byte cannot overflow."""
    key = prefix.encode()
    return {"key": key, "range_end": key[:-1] + bytes([key[-1] + 1])}
