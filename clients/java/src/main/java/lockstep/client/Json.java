package lockstep.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonPrimitive;
import com.google.gson.Strictness;

/** Reads the JSON that other instances have written. */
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

  /** Returns whether it is a whole number that every client reads exactly. */
  static boolean isWhole(JsonElement value) {
    return value instanceof JsonPrimitive number && number.isNumber()
        && number.getAsDouble() % 1 == 0 && Math.abs(number.getAsDouble()) < 1L << 53;
  }

  static boolean isWithin(JsonElement value, long least, long most) {
    return isWhole(value) && value.getAsLong() >= least && value.getAsLong() <= most;
  }

  /** Returns empty text if the field is missing. */
  static String text(JsonObject object, String field) {
    return object.get(field) instanceof JsonPrimitive value ? value.getAsString() : "";
  }
}
