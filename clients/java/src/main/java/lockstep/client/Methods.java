package lockstep.client;

import static io.grpc.MethodDescriptor.MethodType.BIDI_STREAMING;
import static io.grpc.MethodDescriptor.MethodType.UNARY;

import com.google.protobuf.MessageLite;
import io.grpc.MethodDescriptor;
import io.grpc.protobuf.lite.ProtoLiteUtils;
import lockstep.wire.AuthenticateRequest;
import lockstep.wire.AuthenticateResponse;
import lockstep.wire.Empty;
import lockstep.wire.LeaseGrantRequest;
import lockstep.wire.LeaseRequest;
import lockstep.wire.LeaseResponse;
import lockstep.wire.PipelineRequest;
import lockstep.wire.PipelineResponse;
import lockstep.wire.TxnRequest;
import lockstep.wire.TxnResponse;
import lockstep.wire.WatchRequest;
import lockstep.wire.WatchResponse;

/** The server's gRPC methods that the client calls. */
final class Methods {
  static final MethodDescriptor<TxnRequest, TxnResponse> TXN =
      method("etcdserverpb.KV/Txn", UNARY, TxnRequest.getDefaultInstance(), TxnResponse.getDefaultInstance());
  static final MethodDescriptor<WatchRequest, WatchResponse> WATCH =
      method("etcdserverpb.Watch/Watch", BIDI_STREAMING, WatchRequest.getDefaultInstance(), WatchResponse.getDefaultInstance());
  static final MethodDescriptor<LeaseGrantRequest, LeaseResponse> GRANT =
      method("etcdserverpb.Lease/LeaseGrant", UNARY, LeaseGrantRequest.getDefaultInstance(), LeaseResponse.getDefaultInstance());
  static final MethodDescriptor<LeaseRequest, LeaseResponse> KEEP_ALIVE =
      method("etcdserverpb.Lease/LeaseKeepAlive", BIDI_STREAMING, LeaseRequest.getDefaultInstance(), LeaseResponse.getDefaultInstance());
  static final MethodDescriptor<LeaseRequest, Empty> REVOKE =
      method("etcdserverpb.Lease/LeaseRevoke", UNARY, LeaseRequest.getDefaultInstance(), Empty.getDefaultInstance());
  static final MethodDescriptor<LeaseRequest, Empty> TIME_TO_LIVE =
      method("etcdserverpb.Lease/LeaseTimeToLive", UNARY, LeaseRequest.getDefaultInstance(), Empty.getDefaultInstance());
  static final MethodDescriptor<AuthenticateRequest, AuthenticateResponse> AUTHENTICATE =
      method("etcdserverpb.Auth/Authenticate", UNARY, AuthenticateRequest.getDefaultInstance(), AuthenticateResponse.getDefaultInstance());
  static final MethodDescriptor<PipelineRequest, PipelineResponse> PIPELINE =
      method("lockstep.Client/Pipeline", BIDI_STREAMING, PipelineRequest.getDefaultInstance(), PipelineResponse.getDefaultInstance());
  static final MethodDescriptor<TxnRequest, Empty> CHECK_OFFER =
      method("lockstep.Client/CheckOffer", UNARY, TxnRequest.getDefaultInstance(), Empty.getDefaultInstance());

  private Methods() {}

  private static <Q extends MessageLite, R extends MessageLite> MethodDescriptor<Q, R> method(
      String name, MethodDescriptor.MethodType type, Q request, R reply) {
    return MethodDescriptor.newBuilder(ProtoLiteUtils.marshaller(request), ProtoLiteUtils.marshaller(reply))
        .setType(type).setFullMethodName(name).build();
  }
}
