package lockstep

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	pb "lockstep.invalid/lockstep/internal/wire"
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
	stream  grpc.ClientStream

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
		grpc.WithUserAgent("lockstep-client-go"), grpc.WithIdleTimeout(0), grpc.WithNoProxy(),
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

func (s *session) withHeaders(ctx context.Context) context.Context {
	return metadata.NewOutgoingContext(ctx, s.headers)
}

func (s *session) openStream(ctx context.Context, method string) (grpc.ClientStream, error) {
	return s.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
}

func (s *session) within(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(s.withHeaders(ctx), limit)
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
	reply := &pb.TxnResponse{}
	err := s.conn.Invoke(ctx, "/etcdserverpb.KV/Txn", request, reply, grpc.Peer(&member))
	if err != nil && member.Addr == nil {
		return nil, unsentError{err}
	}
	return reply, err
}

func (s *session) logIn(user, password string, limit time.Duration) error {
	ctx, cancel := s.within(s.current, limit)
	defer cancel()
	reply := &pb.AuthenticateResponse{}
	err := s.conn.Invoke(ctx, "/etcdserverpb.Auth/Authenticate", &pb.AuthenticateRequest{Name: user, Password: password}, reply)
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
	s.send(&pb.WatchRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: key, RangeEnd: rangeEnd, StartRevision: after + 1, WatchId: id}})
	return func() {
		stop()
		s.mu.Lock()
		delete(s.watches, id)
		s.mu.Unlock()
		go func() {
			s.sending.Lock()
			defer s.sending.Unlock()
			s.send(&pb.WatchRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}})
		}()
	}
}

func (s *session) send(request *pb.WatchRequest) {
	if s.stream == nil {
		stream, err := s.openStream(s.withHeaders(s.current), "/etcdserverpb.Watch/Watch")
		if err != nil {
			s.onError(s, err)
			return
		}
		s.stream = stream
		go s.dispatch(stream)
	}
	_ = s.stream.SendMsg(request) // If this fails, so does RecvMsg.
}

func (s *session) dispatch(stream grpc.ClientStream) {
	for {
		reply := &pb.WatchResponse{}
		err := stream.RecvMsg(reply)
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
