package graph

import (
	"fmt"
	"slices"
	"time"
)

// Policy says what to do with a record that failed or is dropped.
type Policy struct {
	Kind   PolicyKind
	Topic  string // for DeadLetter
	Budget FailureBudget
}

// FailureBudget has the arguments of topology.Policy.AtMost.
type FailureBudget struct {
	IsSet    bool
	Failures int
	Within   time.Duration
}

// BudgetFault says what is wrong with the policy's budget, if anything.
func (p Policy) BudgetFault() (problem, remedy string) {
	switch b := p.Budget; {
	case !b.IsSet:
	case p.Kind != Skip && p.Kind != DeadLetter:
		return "Stop has no failure budget", "call AtMost on Skip or DeadLetter"
	case b.Failures < 1 || b.Within < time.Millisecond:
		return fmt.Sprintf("the failure budget is %d within %v", b.Failures, b.Within),
			"give AtMost at least 1 failure and 1ms"
	}
	return "", ""
}

// PolicyKind is the kind of a Policy.
type PolicyKind uint8

// The kinds of policies. Unset means that the application's policy applies.
const (
	Unset PolicyKind = iota
	Stop
	Skip
	DeadLetter
	Keep // in DroppedTopic; no user declares it
)

// DropRule is the policy for records that are dropped for certain reasons.
type DropRule struct {
	Policy  Policy
	Reasons []string // empty means Lossy
}

// Lossy are the reasons to which a DropRule without reasons applies. Records dropped for these
// reasons are usually lost by mistake.
var Lossy = []string{"late", "expired", "ahead", "null_key", "null_value", "no_time"}

// Kept are the reasons for which a dropped record goes to DroppedTopic, unless a DropRule applies.
// The other reasons are the topology's choice, or leave no data to keep.
var Kept = []string{"late", "expired", "ahead", "no_time", "null_key", "no_row", "row_newer"}

// DropPolicy returns the policy for the records that a node drops for a reason, and whether the
// user has declared it.
func (n *Node) DropPolicy(reason string) (p Policy, isDeclared bool) {
	p = Policy{Kind: Skip}
	if slices.Contains(Kept, reason) {
		p.Kind = Keep
	}
	for _, rule := range n.OnDrop {
		reasons := rule.Reasons
		if len(reasons) == 0 {
			reasons = Lossy
		}
		if slices.Contains(reasons, reason) {
			p, isDeclared = rule.Policy, true
		}
	}
	return p, isDeclared
}

// IsUnexpected reports whether a single record that a node loses for a reason deserves a notice.
// That is so if its time was wrong for the topology, and the user has not planned for that.
func (n *Node) IsUnexpected(reason string) bool {
	_, isPlanned := n.DropPolicy(reason)
	return n.ExpectsNoDrops && IsForTime(reason) && !isPlanned
}

// IsForTime reports whether a reason for drops says that a record was too old or too new, or had no
// time.
func IsForTime(reason string) bool {
	return reason == "late" || reason == "expired" || reason == "ahead" || reason == "no_time"
}
