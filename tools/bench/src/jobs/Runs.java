import com.github.kagkarlsson.scheduler.Scheduler;
import com.github.kagkarlsson.scheduler.task.helper.RecurringTask;
import com.github.kagkarlsson.scheduler.task.helper.Tasks;
import com.github.kagkarlsson.scheduler.task.schedule.FixedDelay;
import com.zaxxer.hikari.HikariDataSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.concurrent.atomic.AtomicLong;

/** Prints db-scheduler's runs a second. Arguments: port, jobs, seconds to warm up, and to measure. */
class Runs {
  static final String TABLE =
      """
      CREATE TABLE scheduled_tasks (
        task_name TEXT, task_instance TEXT, PRIMARY KEY (task_name, task_instance),
        task_data BYTEA, execution_time TIMESTAMPTZ NOT NULL, picked BOOLEAN NOT NULL,
        picked_by TEXT, last_success TIMESTAMPTZ, last_failure TIMESTAMPTZ,
        consecutive_failures INT, last_heartbeat TIMESTAMPTZ, version BIGINT NOT NULL,
        priority SMALLINT);
      CREATE INDEX ON scheduled_tasks (execution_time);
      CREATE INDEX ON scheduled_tasks (last_heartbeat)
      """;

  void main(String[] words) throws Exception {
    var source = new HikariDataSource();
    source.setJdbcUrl("jdbc:postgresql://127.0.0.1:" + words[0] + "/postgres?user=postgres");
    source.setMaximumPoolSize(22);
    try (var connection = source.getConnection()) {
      connection.createStatement().execute(TABLE);
    }
    var runs = new AtomicLong();
    var tasks = new ArrayList<RecurringTask<Void>>();
    for (int job = 0; job < Integer.parseInt(words[1]); job++) {
      var task = Tasks.recurring("job-" + job, FixedDelay.ofSeconds(1));
      tasks.add(task.execute((_, _) -> runs.incrementAndGet()));
    }
    Scheduler.create(source)
        .startTasks(tasks)
        .threads(20)
        .pollingInterval(Duration.ofMillis(100))
        .pollUsingLockAndFetch(4, 20)
        .build()
        .start();
    Thread.sleep(Duration.ofSeconds(Long.parseLong(words[2])));
    long before = runs.get();
    long seconds = Long.parseLong(words[3]);
    Thread.sleep(Duration.ofSeconds(seconds));
    IO.println((runs.get() - before) / seconds);
    Runtime.getRuntime().halt(0);
  }
}
