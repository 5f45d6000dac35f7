package lockstep.client;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;

class InterrupterTest {
  @Test
  void anInnerLossDoesNotStopTheOuterWork() {
    Interrupter outer = new Interrupter(), inner = new Interrupter();
    inner.interrupt();
    inner.end();
    inner.interrupt();
    assertFalse(Thread.interrupted());
    assertFalse(outer.end());
  }

  @Test
  void anOuterLossOutlastsTheInnerHoldsAndNotItsOwn() {
    for (var order : List.of("outer", "outer inner", "inner outer", "inner outer seen", "outer seen", "outer seen inner", "inner seen outer")) {
      Interrupter outer = new Interrupter(), middle = new Interrupter(), inner = new Interrupter();
      for (var event : order.split(" ")) {
        if (event.equals("seen")) Thread.interrupted();
        else (event.equals("outer") ? outer : inner).interrupt();
      }
      inner.end();
      middle.end();
      assertTrue(Thread.currentThread().isInterrupted(), order);
      outer.end();
      assertFalse(Thread.interrupted(), order);
    }
  }

  @Test
  void aCleanUpAfterTheInterruptCanTakeALock() {
    var outer = new Interrupter();
    outer.interrupt();
    assertTrue(Thread.interrupted());
    new Interrupter().end();
    assertFalse(Thread.interrupted());
    outer.end();
  }

  @Test
  void theProgramsPendingInterruptStays() {
    var interrupter = new Interrupter();
    Thread.currentThread().interrupt();
    interrupter.interrupt();
    interrupter.end();
    assertTrue(Thread.interrupted());
  }
}
