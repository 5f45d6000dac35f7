import com.ecwid.consul.v1.ConsulClient;
import com.ecwid.consul.v1.ConsulRawClient;
import com.ecwid.consul.v1.QueryParams;
import com.ecwid.consul.v1.kv.model.PutParams;
import com.ecwid.consul.v1.session.model.NewSession;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.http.HttpResponseInterceptor;
import org.apache.http.client.config.RequestConfig;
import org.apache.http.impl.client.HttpClients;

public class WithConsul {
  public static void main(String[] args) throws Exception {
    var latest = new AtomicLong();
    HttpResponseInterceptor readToken = (response, context) -> {
      var header = response.getFirstHeader("X-Lockstep-Token");
      latest.set(header == null ? 0 : Long.parseLong(header.getValue()));
    };
    var timeouts = RequestConfig.custom().setConnectTimeout(1000).setSocketTimeout(3000).build();
    var http = HttpClients.custom().setDefaultRequestConfig(timeouts).addInterceptorLast(readToken).build();
    Callable<ConsulClient> member = () -> {
      var address = Stock.anyOf("GET /v1/status/leader HTTP/1.0\r\n\r\n", "127.0.0.1:8500", "127.0.0.1:28500", "127.0.0.1:38500");
      return new ConsulClient(new ConsulRawClient(address.getHostString(), address.getPort(), http));
    };

    var options = new NewSession();
    options.setTtl("10s");
    String session = Stock.retry(() -> member.call().sessionCreate(options, QueryParams.DEFAULT)).getValue();
    try {
      var acquire = new PutParams();
      acquire.setAcquireSession(session);
      while (!Stock.retry(() -> member.call().setKVValue("stock/lock", "", acquire)).getValue()) {
        Thread.sleep(1000);
        Stock.retry(() -> member.call().renewSession(session, QueryParams.DEFAULT));
      }
      long token = latest.get(); // Take it now: a later read may carry the next holder's token.
      Stock.sell(token, () -> {
        var client = member.call();
        var key = client.getKVValue("stock/lock").getValue();
        if (key == null || !session.equals(key.getSession())) return false;
        client.renewSession(session, QueryParams.DEFAULT);
        return true;
      });
    } finally {
      Stock.retry(() -> member.call().sessionDestroy(session, QueryParams.DEFAULT));
    }
  }
}
