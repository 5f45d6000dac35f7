package lockstep.client;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import java.nio.channels.ClosedChannelException;
import org.junit.jupiter.api.Test;

class FailureTest {
  @Test
  void aConnectionThatClosesDuringAWriteIsNoRefusal() {
    var failure = new Failure(Status.UNKNOWN.withCause(new ClosedChannelException()), false);
    assertTrue(failure.isTransient());
    assertTrue(failure.mayTakeEffect());
  }

  @Test
  void aMembersOwnErrorIsFinal() {
    assertFalse(new Failure(Status.UNKNOWN.withDescription("etcdserver: some error"), false).isTransient());
  }
}
