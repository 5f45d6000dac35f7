package lockstep

import "slices"

// A Status is what a health check or a metric needs. Its lists are sorted, and have each name of each hold.
type Status struct {
	// Connected is true from an answer of a member with a quorum until a request fails.
	Connected bool `json:"connected"`
	// Holding has the locks and permits that are held.
	Holding []string `json:"holding"`
	// Leading has the elections that this client leads.
	Leading []string `json:"leading"`
	// Overdue has the holds that have ended, although their work still runs, or nothing has released them.
	Overdue []string `json:"overdue"`
}

// Status returns at once. From its first call on, an idle client probes its member every second or two,
// so that Connected stays current.
func (c *Client) Status() Status {
	c.startProbes.Do(func() { c.connection.addListeners(1) })
	s := Status{c.connection.isConnected(), []string{}, []string{}, []string{}}
	for key := range c.holds.Range {
		hold, list := key.(*Hold), &s.Holding
		if hold.Err() != nil {
			list = &s.Overdue
		} else if hold.contender.claim.isTerm {
			list = &s.Leading
		}
		if _, isUnreleased := c.holds.Load(hold); isUnreleased { // A release since the loop began is no loss.
			*list = append(*list, hold.contender.claim.names...)
		}
	}
	for _, list := range [][]string{s.Holding, s.Leading, s.Overdue} {
		slices.Sort(list)
	}
	return s
}
