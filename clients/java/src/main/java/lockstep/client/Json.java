package lockstep.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonPrimitive;
import com.google.gson.Strictness;

/** The JSON of offers, orders and reports. */
final class Json {
  private static final Gson STRICT = new GsonBuilder().setStrictness(Strictness.STRICT).create();

  private Json() {}

  /** Returns an empty object if the bytes are not a JSON object. */
  static JsonObject objectOf(byte[] bytes) {
    try {
      return STRICT.fromJson(new String(bytes, UTF_8), JsonElement.class) instanceof JsonObject object ? object : new JsonObject();
    } catch (JsonParseException malformed) {
      return new JsonObject();
    }
  }

  /** Returns a copy with one more field. It leaves out a null, which the cluster would refuse. */
  static JsonObject with(JsonObject object, String field, Object value) {
    var copy = object.deepCopy();
    if (value != null) copy.add(field, STRICT.toJsonTree(value));
    return copy;
  }

  /** Returns empty text if the field is missing. */
  static String text(JsonObject object, String field) {
    return object.get(field) instanceof JsonPrimitive value ? value.getAsString() : "";
  }
}
