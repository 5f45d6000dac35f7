package lockstep.client;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Finds a group's live instances in the keys under NAME.group/. */
final class Instances {
  private Instances() {}

  static String prefixOf(String name) {
    return Arguments.text("name", name) + ".group/";
  }

  static List<Instance> in(String prefix, List<Entry> entries) {
    return in(prefix, entries.stream().collect(Collectors.toMap(entry -> entry.key().substring(prefix.length()), Entry::value, (first, _) -> first)));
  }

  /** The keys' names lack the prefix. */
  static List<Instance> in(String prefix, Map<String, byte[]> keys) {
    if (!((keys.containsKey("plan") ? Json.objectOf(keys.get("plan")).get("shares") : new JsonObject()) instanceof JsonObject shares)) {
      throw new RefusedException("\"" + prefix + "plan\" is no group's plan. Delete it, or rename the group.", false);
    }
    var instances = new TreeMap<String, Instance>();
    keys.forEach((key, value) -> {
      if (!(key.startsWith("instances/") && Json.objectOf(value) instanceof JsonObject offer && offer.has("partitions"))) return;
      var id = key.split("/", -1)[1];
      var share = shares.get(id) instanceof JsonArray given ? given.asList().stream().map(JsonElement::getAsInt).toList() : List.<Integer>of();
      instances.put(id, new Instance(id, Json.text(offer, "owner"), Json.text(offer, "value"), share));
    });
    return List.copyOf(instances.values());
  }
}
