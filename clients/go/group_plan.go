package lockstep

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// These keys are under NAME.group/. docs/internals/client.md has their formats.
const (
	planKey         = "plan"
	instancesPrefix = "instances/"
)

// A groupMember is the value of an instance's key.
type groupMember struct {
	Partitions int    `json:"partitions"`
	Owner      string `json:"owner"`
	Value      string `json:"value"`
}

// A groupPlan says who should hold which partition. The zero value stands for a missing plan.
type groupPlan struct {
	Partitions int              `json:"partitions"`
	Shares     map[string][]int `json:"shares"`
}

type groupView struct {
	plan groupPlan
	// The live instances, by their ids.
	members map[string]groupMember
}

func groupPrefix(name string) string { return name + ".group/" }

// viewOf takes the keys under NAME.group/, without that prefix.
func viewOf(name string, keys map[string][]byte) (groupView, error) {
	v := groupView{members: map[string]groupMember{}}
	for key, value := range keys {
		var member groupMember
		if strings.HasPrefix(key, instancesPrefix) && json.Unmarshal(value, &member) == nil && member.Partitions > 0 {
			v.members[strings.Split(key, "/")[1]] = member
		}
	}
	if text, exists := keys[planKey]; exists && (json.Unmarshal(text, &v.plan) != nil || !v.plan.isValid()) {
		return v, fmt.Errorf("%w: %q is no group's plan; delete it, or rename the group", ErrRefused, groupPrefix(name)+planKey)
	}
	return v, nil
}

func (v groupView) ids() []string { return slices.Sorted(maps.Keys(v.members)) }

func (v groupView) idsWith(count int) []string {
	return slices.DeleteFunc(v.ids(), func(id string) bool { return v.members[id].Partitions != count })
}

// count returns the group's number of partitions, or 0. The plan's number stands while a live instance has it.
func (v groupView) count() int {
	if len(v.idsWith(v.plan.Partitions)) > 0 {
		return v.plan.Partitions
	} else if ids := v.ids(); len(ids) > 0 {
		return v.members[ids[0]].Partitions
	}
	return 0
}

func (v groupView) instances() []Instance {
	all := []Instance{}
	for _, id := range v.ids() {
		all = append(all, Instance{id, v.members[id].Owner, v.members[id].Value, append([]int{}, v.plan.Shares[id]...)})
	}
	return all
}

func (p groupPlan) isValid() bool {
	for _, share := range p.Shares {
		if share == nil || slices.ContainsFunc(share, func(one int) bool { return one < 0 || one >= p.Partitions }) {
			return false
		}
	}
	return p.Partitions > 0 && p.Shares != nil
}

func (p groupPlan) isCurrent(count int, ids []string) bool {
	return p.Partitions == count && slices.Equal(slices.Sorted(maps.Keys(p.Shares)), ids)
}

// balanced returns even shares with the fewest moves. Those who have most get the larger shares, and each
// keeps what it may. So if a third instance joins [0,1,2,3] and [4,5,6], they become [0,1,2], [4,5] and [3,6].
func (p groupPlan) balanced(count int, ids []string) groupPlan {
	if p.Partitions != count {
		p.Shares = nil
	}
	order := slices.SortedStableFunc(slices.Values(ids), func(a, b string) int { return cmp.Compare(len(p.Shares[b]), len(p.Shares[a])) })
	sizeAt := func(at int) int { return (count - at + len(ids) - 1) / len(ids) }
	shares, isTaken := map[string][]int{}, make([]bool, count)
	offer := func(at, partition int) {
		if id := order[at]; !isTaken[partition] && len(shares[id]) < sizeAt(at) {
			shares[id], isTaken[partition] = append(shares[id], partition), true
		}
	}
	for at, id := range order {
		shares[id] = []int{}
		for _, partition := range p.Shares[id] {
			offer(at, partition)
		}
	}
	next := 0
	for at, id := range order {
		for ; len(shares[id]) < sizeAt(at); next++ {
			offer(at, next)
		}
		slices.Sort(shares[id])
	}
	return groupPlan{count, shares}
}
