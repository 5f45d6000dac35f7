package lockstep.client;

import java.util.List;

/**
 * A live instance of a group.
 *
 * @param id is new whenever the instance joins
 * @param partitions its share. A partition that is moving here may still be with its last holder.
 */
public record Instance(String id, String owner, String value, List<Integer> partitions) {}
