package graph

// Policy says what to do with a record that failed or is dropped.
type Policy struct {
	Kind  PolicyKind
	Topic string // for DeadLetter
}

// PolicyKind is the kind of a Policy.
type PolicyKind uint8

// The kinds of policies. Unset means that the application's policy applies.
const (
	Unset PolicyKind = iota
	Stop
	Skip
	DeadLetter
)

// DropRule is the policy for records that are dropped for certain reasons.
type DropRule struct {
	Policy  Policy
	Reasons []string // empty means Lossy
}

// Lossy are the reasons to which a DropRule without reasons applies. Records dropped for these
// reasons are usually lost by mistake.
var Lossy = []string{"late", "expired", "ahead", "null_key", "null_value", "no_time"}
