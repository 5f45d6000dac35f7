package lockstep.client;

/** The holder of an election. An election is a lock whose owner is the leader's value. */
public record Leader(String value, long token) {}
