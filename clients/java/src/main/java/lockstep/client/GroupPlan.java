package lockstep.client;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/** Who should hold which partition, by the instances' ids. docs/internals/client.md has the format. */
record GroupPlan(int partitions, Map<String, List<Integer>> shares) {
  static final GroupPlan MISSING = new GroupPlan(0, Map.of());

  static GroupPlan of(String key, byte[] value) {
    var json = Json.objectOf(value);
    if (!Json.isWithin(json.get("partitions"), 1, Integer.MAX_VALUE) || !(json.get("shares") instanceof JsonObject given)) throw notAPlan(key);
    int count = json.get("partitions").getAsInt();
    var shares = new TreeMap<String, List<Integer>>();
    for (var id : given.keySet()) {
      if (!(given.get(id) instanceof JsonArray share) || !share.asList().stream().allMatch(one -> Json.isWithin(one, 0, count - 1))) throw notAPlan(key);
      shares.put(id, share.asList().stream().map(JsonElement::getAsInt).toList());
    }
    return new GroupPlan(count, shares);
  }

  String text() {
    JsonObject json = new JsonObject(), all = new JsonObject();
    shares.forEach((id, share) -> {
      var array = new JsonArray();
      share.forEach(array::add);
      all.add(id, array);
    });
    json.addProperty("partitions", partitions);
    json.add("shares", all);
    return json.toString();
  }

  List<Integer> shareOf(String id) {
    return shares.getOrDefault(id, List.of());
  }

  boolean isCurrent(int count, List<String> ids) {
    return partitions == count && shares.keySet().equals(Set.copyOf(ids));
  }

  /**
   * Returns even shares with the fewest moves. Those who have most get the larger shares, and each keeps
   * what it may. So if a third instance joins [0,1,2,3] and [4,5,6], they become [0,1,2], [4,5] and [3,6].
   */
  GroupPlan balanced(int count, List<String> ids) {
    var old = partitions == count ? this : MISSING;
    var order = ids.stream().sorted(Comparator.comparingInt(id -> -old.shareOf(id).size())).toList();
    var next = new TreeMap<String, List<Integer>>();
    var taken = new BitSet(count);
    for (int at = 0; at < order.size(); at++) {
      var kept = new ArrayList<Integer>();
      for (int partition : old.shareOf(order.get(at))) {
        if (kept.size() < sizeAt(at, count, ids) && !taken.get(partition)) {
          kept.add(partition);
          taken.set(partition);
        }
      }
      next.put(order.get(at), kept);
    }
    for (int at = 0, free = -1; at < order.size(); at++) {
      var share = next.get(order.get(at));
      while (share.size() < sizeAt(at, count, ids)) {
        free = taken.nextClearBit(free + 1);
        share.add(free);
      }
      share.sort(null);
    }
    return new GroupPlan(count, next);
  }

  private static int sizeAt(int at, int count, List<String> ids) {
    return (count - at + ids.size() - 1) / ids.size();
  }

  private static RefusedException notAPlan(String key) {
    return new RefusedException("\"" + key + "\" is no group's plan. Delete it, or rename the group.", false);
  }
}
