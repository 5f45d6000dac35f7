import java.util.List;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** `RunClass CLASS PART PARTS [EXCLUDED...]` runs one part of a JUnit class's methods, and prints each result. */
public class RunClass implements TestExecutionListener {
  private boolean hasFailed;

  public static void main(String[] args) {
    int part = Integer.parseInt(args[1]);
    int parts = Integer.parseInt(args[2]);
    var excluded = List.of(args).subList(3, args.length);
    PostDiscoveryFilter filter = test -> FilterResult.includedIf(
        !(test.getSource().orElse(null) instanceof MethodSource method)
            || (Math.floorMod(method.getMethodName().hashCode(), parts) + 1 == part
                && !excluded.contains(method.getMethodName())));
    var request = LauncherDiscoveryRequestBuilder.request()
        .selectors(DiscoverySelectors.selectClass(args[0]))
        .filters(filter)
        .build();
    var run = new RunClass();
    LauncherFactory.create().execute(request, run);
    if (!run.hasFailed) System.out.println("\nAll passed.");
    // Some tests leave threads running.
    System.exit(run.hasFailed ? 1 : 0);
  }

  @Override
  public void executionFinished(TestIdentifier test, TestExecutionResult result) {
    boolean hasPassed = result.getStatus() == TestExecutionResult.Status.SUCCESSFUL;
    if (hasPassed && !test.isTest()) return;
    hasFailed |= !hasPassed;
    System.out.println("\n" + result.getStatus() + " " + test.getLegacyReportingName());
    result.getThrowable().ifPresent(failure -> failure.printStackTrace(System.out));
  }
}
