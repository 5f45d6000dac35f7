package lockstep.client;

import com.google.gson.JsonObject;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** What the keys under NAME.group/ say: the plan, and the live instances in the order of their ids. */
record GroupView(GroupPlan plan, Map<String, Member> members) {
  /** The value of an instance's key. */
  record Member(int partitions, String owner, String value) {
    String text() {
      var json = new JsonObject();
      json.addProperty("partitions", partitions);
      json.addProperty("owner", owner);
      json.addProperty("value", value);
      return json.toString();
    }
  }

  static final String PLAN = "plan", INSTANCES = "instances/";

  static String prefixOf(String name) {
    return Arguments.text("name", name) + ".group/";
  }

  /** The keys' names lack the prefix. */
  static GroupView of(String prefix, Map<String, byte[]> keys) {
    var members = new TreeMap<String, Member>();
    keys.forEach((key, value) -> {
      var json = key.startsWith(INSTANCES) ? Json.objectOf(value) : new JsonObject();
      if (Json.isWithin(json.get("partitions"), 1, Integer.MAX_VALUE)) {
        members.put(key.split("/", -1)[1], new Member(json.get("partitions").getAsInt(), Json.text(json, "owner"), Json.text(json, "value")));
      }
    });
    return new GroupView(keys.containsKey(PLAN) ? GroupPlan.of(prefix + PLAN, keys.get(PLAN)) : GroupPlan.MISSING, members);
  }

  static GroupView of(String prefix, List<Entry> entries) {
    var keys = new HashMap<String, byte[]>();
    for (var entry : entries) keys.put(entry.key().substring(prefix.length()), entry.value());
    return of(prefix, keys);
  }

  List<String> idsWith(int count) {
    return members.keySet().stream().filter(id -> members.get(id).partitions() == count).toList();
  }

  /** Returns the group's number of partitions, or 0. The plan's number stands while a live instance has it. */
  int count() {
    if (!idsWith(plan.partitions()).isEmpty()) return plan.partitions();
    return members.values().stream().findFirst().map(Member::partitions).orElse(0);
  }

  List<Instance> instances() {
    return members.keySet().stream().map(id -> new Instance(id, members.get(id).owner(), members.get(id).value(), plan.shareOf(id))).toList();
  }
}
