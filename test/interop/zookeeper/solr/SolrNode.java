import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.solr.embedded.JettyConfig;
import org.apache.solr.embedded.JettySolrRunner;

/**
 * A node of a Solr cloud: HOME PORT MEMBERS. HOME is made when it is not there; its collections
 * are found in the members' ZooKeeper ports.
 */
public final class SolrNode {
  private static final String SETTINGS =
      """
      <solr>
        <solrcloud>
          <str name="host">127.0.0.1</str>
          <int name="hostPort">${hostPort}</int>
          <str name="hostContext">solr</str>
          <int name="zkClientTimeout">10000</int>
        </solrcloud>
      </solr>
      """;

  /** What a collection is made of when nobody says otherwise. */
  private static final String CONFIGURATION =
      """
      <config>
        <luceneMatchVersion>9.0</luceneMatchVersion>
        <schemaFactory class="ClassicIndexSchemaFactory"/>
        <updateHandler><updateLog/></updateHandler>
        <requestHandler name="/select" class="solr.SearchHandler"/>
      </config>
      """;

  private static final String SCHEMA =
      """
      <schema name="orders" version="1.6">
        <fieldType name="string" class="solr.StrField" docValues="true"/>
        <fieldType name="long" class="solr.LongPointField" docValues="true"/>
        <field name="id" type="string" required="true"/>
        <field name="_version_" type="long" indexed="false"/>
        <uniqueKey>id</uniqueKey>
      </schema>
      """;

  public static void main(String[] arguments) throws Exception {
    Path home = Path.of(arguments[0]);
    Path defaults = Files.createDirectories(home.resolve("defaults"));
    Files.writeString(home.resolve("solr.xml"), SETTINGS);
    Files.writeString(defaults.resolve("solrconfig.xml"), CONFIGURATION);
    Files.writeString(defaults.resolve("schema.xml"), SCHEMA);
    System.setProperty("solr.default.confdir", defaults.toString());
    System.setProperty("zkHost", arguments[2]);
    int port = Integer.parseInt(arguments[1]);
    JettyConfig config = new JettyConfig.Builder().setContext("/solr").setPort(port).build();
    new JettySolrRunner(home.toString(), config).start();
    System.out.println("ready");
  }
}
