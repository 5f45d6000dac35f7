package lockstep.client;

import java.util.List;

/**
 * What a health check or a metric needs. The lists are sorted, and have each name of each hold.
 *
 * @param connected true from an answer of a member with a quorum until a request fails
 * @param holding the locks and permits that are held
 * @param leading the elections that the client leads
 * @param overdue the holds that have ended, although their work still runs, or nothing has closed them
 */
public record ClientStatus(boolean connected, List<String> holding, List<String> leading, List<String> overdue) {}
