package lockstep.client;

import java.util.Map;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** The SLF4J logger {@code lockstep}. The program's build chooses SLF4J's version, and 1.7 has no key-value pairs. */
final class Log {
  private static final Logger LOG = LoggerFactory.getLogger("lockstep");
  private static final boolean HAS_PAIRS = Stream.of(Logger.class.getMethods()).anyMatch(method -> method.getName().equals("atLevel"));

  private Log() {}

  static boolean isEnabled(Level level) {
    return switch (level) {
      case ERROR -> LOG.isErrorEnabled();
      case WARN -> LOG.isWarnEnabled();
      case INFO -> LOG.isInfoEnabled();
      default -> LOG.isDebugEnabled();
    };
  }

  static void write(Level level, String event, Map<String, ?> facts, String message, Object... arguments) {
    if (HAS_PAIRS) {
      var record = LOG.atLevel(level).addKeyValue("event", event);
      facts.forEach(record::addKeyValue);
      record.log(message, arguments);
      return;
    }
    switch (level) {
      case ERROR -> LOG.error(message, arguments);
      case WARN -> LOG.warn(message, arguments);
      case INFO -> LOG.info(message, arguments);
      default -> LOG.debug(message, arguments);
    }
  }
}
