package lockstep.client;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Optional;
import lockstep.client.Requests.Answer;
import lockstep.wire.Compare;
import lockstep.wire.RequestOp;
import lockstep.wire.TxnRequest;

/** Reads and writes keys, outside any hold. */
final class Keys {
  private final Requests requests;

  Keys(Requests requests) {
    this.requests = requests;
  }

  Optional<Entry> entry(String key) throws InterruptedException {
    return read(Requests.get(Arguments.bytes("key", key))).stream().findFirst();
  }

  List<Entry> list(String prefix) throws InterruptedException {
    return read(Requests.range(Requests.prefix(Arguments.text("prefix", prefix))));
  }

  /** Returns the revision. {@code ifRevision} may be null. */
  long put(Write put, Long ifRevision) throws InterruptedException {
    return write(put, ifRevision).revision();
  }

  boolean delete(String key, Long ifRevision) throws InterruptedException {
    return write(Write.delete(key), ifRevision).reply().getResponses(0).getResponseDeleteRange().getDeleted() > 0;
  }

  private List<Entry> read(RequestOp range) throws InterruptedException {
    return requests.run(range).keys(0).stream()
        .map(kv -> new Entry(kv.getKey().toStringUtf8(), kv.getValue().toByteArray(), kv.getModRevision())).toList();
  }

  private Answer write(Write write, Long ifRevision) throws InterruptedException {
    var request = TxnRequest.newBuilder().addSuccess(write.operation);
    if (ifRevision != null) {
      Arguments.require(ifRevision >= 0, "revision must not be negative, but is " + ifRevision);
      request.addCompare(Compare.newBuilder().setKey(ByteString.copyFromUtf8(write.key))
          .setTarget(Compare.CompareTarget.MOD).setModRevision(ifRevision));
    }
    var plan = requests.connection.plan();
    plan.onceIf = () -> {};
    var answer = requests.txn(plan, request);
    if (!answer.reply().getSucceeded()) throw new ConflictException(write.key);
    return answer;
  }
}
