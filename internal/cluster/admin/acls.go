package admin

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Role is what a principal does with an application.
type Role string

// The roles.
const (
	Runs   Role = "run"   // its instances
	Reads  Role = "read"  // verbs that change nothing
	Writes Role = "write" // all verbs
)

// ACL is what a role must be allowed to do with a resource.
type ACL struct {
	Resource   string   `json:"resource"` // topic, group or transactional-id
	Name       string   `json:"name"`
	IsPrefix   bool     `json:"prefix,omitzero"`
	Operations []string `json:"operations"`
	Why        string   `json:"why"`
	IsOptional bool     `json:"optional,omitzero"` // only some features need it
}

// ACLs returns the ACLs of a role. Topics that records choose are missing, and so are those that
// patterns match, unless the graph is resolved.
func ACLs(g *graph.Graph, app string, deadLetters []string, role Role) (all []ACL) {
	const configs = "DESCRIBE_CONFIGS"
	add := func(why string, isOptional bool, topics []string, runs, writes []string) {
		operations := map[Role][]string{Runs: runs, Reads: {"READ", configs}, Writes: writes}[role]
		for _, topic := range names(topics) {
			all = append(all, ACL{"topic", topic, false, operations, why, isOptional})
		}
	}
	inputs, outputs := g.UserTopics()
	for _, in := range g.Inputs() {
		if in.IsMatch() {
			inputs = append(inputs, in.Name)
		}
	}
	both := []string{"READ", "WRITE", configs}
	owner := []string{"CREATE", "READ", "WRITE", "DELETE", configs, "ALTER_CONFIGS"}
	add("input", false, inputs, []string{"READ", configs}, both)
	add("output", false, slices.Concat(outputs, deadLetters), []string{"WRITE", configs}, both)
	if role == Runs {
		add("App.Send", true, inputs, []string{"WRITE"}, nil)
		add("lost markers of Kafka 4.3 and 4.4", true, slices.Concat(outputs, deadLetters), []string{"READ"}, nil)
	}
	add("internal", false, InternalTopics(g, app), owner, owner)
	if graph.IsDual(app) { // a prefix, because the copies of ToEach have no names yet
		operations := map[Role][]string{Runs: owner, Reads: {"READ", configs}, Writes: owner}[role]
		all = append(all, ACL{"topic", app + "-", true, operations, Trial, true})
	} else {
		for _, topic := range names(outputs, deadLetters) {
			add("way back from a dual run", true, []string{graph.TrialTopic(app, topic)}, owner, owner)
		}
	}
	add(Control, !graph.IsDual(app), []string{app + "-control-topic"}, owner, owner)
	add("failures", true, []string{FailuresTopic(app)}, owner, owner)
	if len(g.Subs) > 0 || len(names(deadLetters)) > 0 {
		add(Replayed, true, []string{ReplayedTopic(app)}, []string{"READ"}, owner)
	}
	if graph.IsDual(app) && role != Runs { // `dualrun start` copies its entries, so instances do not read it
		first, _, _ := strings.Cut(app, graph.DualName("", ""))
		add("replays of the other version", true, []string{ReplayedTopic(first)}, nil, []string{"READ", configs})
	}
	group := map[Role][]string{Runs: {"READ"}, Reads: {"DESCRIBE"}, Writes: {"READ", "DELETE"}}
	ids := map[Role][]string{Runs: {"WRITE"}, Reads: {"DESCRIBE"}, Writes: {"WRITE"}}
	return append(all, ACL{"group", app, false, group[role], "offsets and members", false},
		ACL{"transactional-id", app + "-", true, ids[role], "transactions", false})
}
