package lockstep

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"
)

// A DNS name may stand for several members, and the first may be the silent one.
const shuffleAddresses = `{"loadBalancingConfig":[{"pick_first":{"shuffleAddressList":true}}]}`

var errLeft = errors.New("the client has left this member")

// A session is one gRPC connection to one member, with one login, a pipeline and a stream for all watches.
// Each failover makes a new session. So a dead connection that still looks open is never used
// again, and gRPC's back-off, which grows to minutes, never applies.
type session struct {
	address string
	conn    *grpc.ClientConn
	headers metadata.MD
	// It is nil for etcd and for old releases.
	pipeline *pipeline
	// It ends when new requests go to another session. Answers may still arrive on this one.
	current context.Context
	leave   context.CancelFunc
	calls   sync.WaitGroup
	onError func(*session, error)

	sending sync.Mutex
	stream  pb.Watch_WatchClient

	mu      sync.Mutex
	lastID  int64
	watches map[int64]receiver
	// In the order of their requests, because a refusal does not name its watch.
	creating []int64
}

// A receiver gets a watch's replies, or the error that ends it. It must not block.
type receiver func(*pb.WatchResponse, error)

func newSession(parent context.Context, to endpoint, onError func(*session, error)) (*session, error) {
	security := insecure.NewCredentials()
	if to.tls != nil {
		security = credentials.NewTLS(to.tls)
	}
	conn, err := grpc.NewClient("dns:///"+to.address, grpc.WithTransportCredentials(security),
		grpc.WithDisableServiceConfig(), grpc.WithDefaultServiceConfig(shuffleAddresses),
		grpc.WithUserAgent("lockstep-client-go"), grpc.WithIdleTimeout(0),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return nil, err
	}
	// With this header, a member without a leader refuses requests, instead of stalling them.
	s := &session{address: to.address, conn: conn, headers: metadata.Pairs("hasleader", "true"),
		onError: onError, watches: map[int64]receiver{}}
	s.current, s.leave = context.WithCancel(parent)
	return s, nil
}

func (s *session) within(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(metadata.NewOutgoingContext(ctx, s.headers), limit)
}

// keysPerLease is how many contenders may share a lease, or 0 if they must not.
func (s *session) keysPerLease() int {
	if s.pipeline == nil {
		return 0
	}
	return int(s.pipeline.keysPerLease.Load())
}

// txn sends a transaction that must not be repeated as a call of its own, which can show that it was never sent.
func (s *session) txn(ctx context.Context, request *pb.TxnRequest, isRepeatable bool) (*pb.TxnResponse, error) {
	if s.pipeline != nil && isRepeatable && proto.Size(request) <= pipelinedBytesMax {
		return s.pipeline.txn(ctx, request)
	}
	var member peer.Peer
	reply, err := pb.NewKVClient(s.conn).Txn(ctx, request, grpc.Peer(&member))
	if err != nil && member.Addr == nil {
		return nil, unsentError{err}
	}
	return reply, err
}

func (s *session) logIn(user, password string, limit time.Duration) error {
	ctx, cancel := s.within(s.current, limit)
	defer cancel()
	reply, err := pb.NewAuthClient(s.conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: password})
	if err == nil {
		s.headers.Set("token", reply.Token)
	} else if says(err, "authentication is not enabled") {
		return nil
	}
	return err
}

// watch reports the changes after a revision, until it is cancelled or the session ends.
func (s *session) watch(key, rangeEnd []byte, after int64, receive receiver) (cancel func()) {
	s.sending.Lock()
	defer s.sending.Unlock()
	s.mu.Lock()
	s.lastID++
	id := s.lastID
	s.watches[id], s.creating = receive, append(s.creating, id)
	s.mu.Unlock()
	stop := context.AfterFunc(s.current, func() { receive(nil, errLeft) })
	s.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: key, RangeEnd: rangeEnd, StartRevision: after + 1, WatchId: id}}})
	return func() {
		stop()
		s.mu.Lock()
		delete(s.watches, id)
		s.mu.Unlock()
		go func() {
			s.sending.Lock()
			defer s.sending.Unlock()
			s.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{
				CancelRequest: &pb.WatchCancelRequest{WatchId: id}}})
		}()
	}
}

func (s *session) send(request *pb.WatchRequest) {
	if s.stream == nil {
		stream, err := pb.NewWatchClient(s.conn).Watch(metadata.NewOutgoingContext(s.current, s.headers))
		if err != nil {
			s.onError(s, err)
			return
		}
		s.stream = stream
		go s.dispatch(stream)
	}
	_ = s.stream.Send(request) // If this fails, so does Recv.
}

func (s *session) dispatch(stream pb.Watch_WatchClient) {
	for {
		reply, err := stream.Recv()
		if err == io.EOF {
			err = errors.New("the member ended the watches")
		}
		if err != nil {
			s.onError(s, err)
			return
		}
		s.mu.Lock()
		id := reply.WatchId
		if reply.Created && len(s.creating) > 0 {
			id, s.creating = s.creating[0], s.creating[1:]
		}
		receive := s.watches[id]
		s.mu.Unlock()
		if reply.Canceled {
			err = errors.New("the member cancelled the watch: " + reply.CancelReason)
		}
		if receive != nil {
			receive(reply, err)
		}
	}
}
