package lockstep

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "lockstep.invalid/lockstep/internal/wire"
)

const pipelinedBytesMax = 16_000

// Whatever has ended a pipeline, its transactions may have been proposed.
var errPipelineEnded = status.Error(codes.Unavailable, "the connection has ended")

// A pipeline is Lockstep's stream of transactions, which spares both sides an HTTP/2 stream for each.
type pipeline struct {
	session  *session
	requests chan *pb.PipelineRequest
	lastID   atomic.Uint32
	pending  sync.Map
	// How many contenders may share a lease. It is 0 at old feature levels.
	keysPerLease atomic.Int64
}

// openPipeline waits for the member's greeting. It returns nil if the server has no pipeline, as etcd.
func openPipeline(s *session, limit time.Duration) (*pipeline, error) {
	timer := time.AfterFunc(limit, s.leave)
	stream, err := s.openStream(s.withHeaders(s.current), "/lockstep.Client/Pipeline")
	p := &pipeline{session: s, requests: make(chan *pb.PipelineRequest, txnsMax)}
	if err == nil {
		err = p.receive(stream)
	}
	switch {
	case !timer.Stop():
		return nil, status.Error(codes.DeadlineExceeded, silence)
	case err != nil && isTransient(err) && status.Code(err) != codes.Unimplemented:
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
	message, replied := &pb.PipelineRequest{Id: p.lastID.Add(1)%(1<<30) + 1, Txn: request}, make(chan *pb.PipelineResponse, 1)
	p.pending.Store(message.Id, replied)
	defer p.pending.Delete(message.Id)
	for requests := p.requests; ; {
		select {
		case requests <- message:
			requests = nil
		case reply := <-replied:
			return reply.Txn, status.Error(codes.Code(reply.Code), reply.Details)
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
	reply := &pb.PipelineResponse{}
	if err := stream.RecvMsg(reply); err != nil {
		return err
	}
	p.keysPerLease.Store(int64(reply.KeysPerLease))
	if replied, ok := p.pending.LoadAndDelete(reply.Id); ok {
		replied.(chan *pb.PipelineResponse) <- reply
	}
	return nil
}
