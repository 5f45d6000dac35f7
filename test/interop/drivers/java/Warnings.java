import org.slf4j.ILoggerFactory;
import org.slf4j.IMarkerFactory;
import org.slf4j.Marker;
import org.slf4j.event.Level;
import org.slf4j.helpers.BasicMarkerFactory;
import org.slf4j.helpers.LegacyAbstractLogger;
import org.slf4j.helpers.MessageFormatter;
import org.slf4j.helpers.NOPMDCAdapter;
import org.slf4j.spi.MDCAdapter;
import org.slf4j.spi.SLF4JServiceProvider;

/** Writes a library's warnings and errors to standard error. Without a provider, SLF4J 2 drops them. */
public class Warnings extends LegacyAbstractLogger implements SLF4JServiceProvider {
  /** Call it before the library loads. */
  static void show() {
    System.setProperty("slf4j.provider", Warnings.class.getName());
  }

  protected void handleNormalizedLoggingCall(Level level, Marker marker, String pattern, Object[] args, Throwable cause) {
    System.err.println(level + " " + MessageFormatter.basicArrayFormat(pattern, args) + (cause == null ? "" : ": " + cause));
  }

  public boolean isTraceEnabled() { return false; }
  public boolean isDebugEnabled() { return false; }
  public boolean isInfoEnabled() { return false; }
  public boolean isWarnEnabled() { return true; }
  public boolean isErrorEnabled() { return true; }
  protected String getFullyQualifiedCallerName() { return null; }

  public ILoggerFactory getLoggerFactory() { return unused -> this; }
  public IMarkerFactory getMarkerFactory() { return new BasicMarkerFactory(); }
  public MDCAdapter getMDCAdapter() { return new NOPMDCAdapter(); }
  public String getRequestedApiVersion() { return "2.0"; }
  public void initialize() {}
}
