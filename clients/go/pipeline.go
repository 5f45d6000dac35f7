package lockstep

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

// The fields of the pipeline's messages. They travel as the unknown fields of an empty message, so
// that the library needs no generated code of its own.
const (
	idField protowire.Number = iota + 1
	txnField
	codeField
	detailsField
	keysPerLeaseField
)

const pipelinedBytesMax = 16_000

// Whatever has ended a pipeline, its transactions may have been proposed.
var errPipelineEnded = status.Error(codes.Unavailable, "the connection has ended")

// A pipeline is Lockstep's stream of transactions, which spares both sides an HTTP/2 stream for each.
type pipeline struct {
	session  *session
	requests chan *emptypb.Empty
	lastID   atomic.Uint32
	pending  sync.Map
	// How many contenders may share a lease. It is 0 at old feature levels.
	keysPerLease atomic.Int64
}

type pipelineReply struct {
	numbers [keysPerLeaseField + 1]uint64
	bytes   [keysPerLeaseField + 1][]byte
}

// openPipeline waits for the member's greeting. It returns nil if the server has no pipeline, as etcd.
func openPipeline(s *session, limit time.Duration) (*pipeline, error) {
	timer := time.AfterFunc(limit, s.leave)
	kind := &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}
	stream, err := s.conn.NewStream(metadata.NewOutgoingContext(s.current, s.headers), kind, "/lockstep.Client/Pipeline")
	p := &pipeline{session: s, requests: make(chan *emptypb.Empty, txnsMax)}
	if err == nil {
		err = p.receive(stream)
	}
	switch {
	case !timer.Stop():
		return nil, status.Error(codes.DeadlineExceeded, silence)
	case err != nil && isTransient(err):
		return nil, err
	case err != nil:
		return nil, nil
	}
	go p.write(stream)
	go func() {
		var err error
		for err == nil {
			err = p.receive(stream)
		}
		s.onError(s, err)
	}()
	return p, nil
}

func (p *pipeline) txn(ctx context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	txn, err := proto.Marshal(request)
	if err != nil {
		return nil, err
	}
	id, replied := uint64(p.lastID.Add(1)%(1<<30)+1), make(chan *pipelineReply, 1)
	p.pending.Store(id, replied)
	defer p.pending.Delete(id)
	fields := protowire.AppendVarint(protowire.AppendTag(nil, idField, protowire.VarintType), id)
	message := &emptypb.Empty{}
	message.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(fields, txnField, protowire.BytesType), txn))
	for requests := p.requests; ; {
		select {
		case requests <- message:
			requests = nil
		case reply := <-replied:
			if code := codes.Code(reply.numbers[codeField]); code != codes.OK {
				return nil, status.Error(code, string(reply.bytes[detailsField]))
			}
			response := &pb.TxnResponse{}
			return response, proto.Unmarshal(reply.bytes[txnField], response)
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		case <-p.session.current.Done():
			return nil, errPipelineEnded
		}
	}
}

// write has a goroutine of its own, because a silent member would block a caller beyond its deadline.
func (p *pipeline) write(stream grpc.ClientStream) {
	for {
		select {
		case message := <-p.requests:
			_ = stream.SendMsg(message) // If this fails, so does RecvMsg.
		case <-p.session.current.Done():
			return
		}
	}
}

func (p *pipeline) receive(stream grpc.ClientStream) error {
	var message emptypb.Empty
	if err := stream.RecvMsg(&message); err != nil {
		return err
	}
	reply := &pipelineReply{}
	for fields := message.ProtoReflect().GetUnknown(); len(fields) > 0; {
		number, kind, size := protowire.ConsumeField(fields) // The decoder has checked the fields.
		if value := fields[1:size]; number <= keysPerLeaseField && kind == protowire.VarintType {
			reply.numbers[number], _ = protowire.ConsumeVarint(value)
		} else if number <= keysPerLeaseField {
			reply.bytes[number], _ = protowire.ConsumeBytes(value)
		}
		fields = fields[size:]
	}
	p.keysPerLease.Store(int64(reply.numbers[keysPerLeaseField]))
	if replied, ok := p.pending.LoadAndDelete(reply.numbers[idField]); ok {
		replied.(chan *pipelineReply) <- reply
	}
	return nil
}
