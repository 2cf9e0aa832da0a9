// Package notice has what kolk tells the people who run it. It imports nothing of kolk, so every
// layer can make a notice.
//
// The texts of a notice are for people. Programs go by its kind, and by its task, store and node.
// A new notice needs a kind from the table in kinds.go, and a test in internal/testing/lint fails
// without one. That test also makes docs/notices.md of the table.
package notice

import (
	"maps"
	"slices"
	"time"
)

// Life is how long a notice of wrong results outlasts its last event. Prometheus must scrape it in
// that time. The results stay wrong, but a notice that never ends would hide the next case.
const Life = 5 * time.Minute

// Notice is something that a person should look at. The subject identifies the notice: a later one
// with the same subject replaces it, or ends it if it has no problem. Other builds read the JSON.
type Notice struct {
	Subject, Problem, Remedy string
	Kind                     Kind
	// Task, Store and Node say where the problem is. Each may be empty.
	Task  string `json:",omitzero"`
	Store string `json:",omitzero"`
	Node  string `json:",omitzero"`
	// IsSlight is set for a case of a kind for wrong results that right programs can have. Metrics
	// leave it out, so it fires no alert. Its line in the log has the level of its kind.
	IsSlight bool `json:",omitzero"`
	// MayBeMeant is set for a case that deserves a look, but proves no wrong result, such as drops
	// that the program has accepted.
	MayBeMeant bool `json:"-"`
}

// ShowsWrongResults reports whether kolk has seen a result that is wrong, lost or repeated. Such a
// notice fires the alert, makes status and a batch job exit with 3, and moves with its task.
func (n Notice) ShowsWrongResults() bool {
	return n.Kind.ShowsWrongResults() && !n.IsSlight && !n.MayBeMeant
}

// MeansWrongResults is Kind.MeansWrongResults, except for a slight case.
func (n Notice) MeansWrongResults() bool { return n.Kind.MeansWrongResults() && !n.IsSlight }

// Severity is Kind.Severity, except for a slight case, which is Info.
func (n Notice) Severity() string {
	if n.IsSlight {
		return Info
	}
	return n.Kind.Severity()
}

// IsOfSameKind reports whether two notices have one kind.
func (n Notice) IsOfSameKind(other Notice) bool { return n.Kind == other.Kind }

// End returns what ends the notice of a subject.
func End(subject string) Notice { return Notice{Subject: subject} }

// The severities.
const (
	Critical = "critical" // records are not processed, or may not be
	Warning  = "warning"
	Info     = "info" // a right program can get it, so it changes no exit code and is not in kolk_notices
)

// Kind is the name of a row in the table of kinds. Other builds read it, so it never changes.
type Kind string

type row struct {
	severity string
	command  []string
	isRisk   bool // results may be wrong
	isWrong  bool // kolk has seen that they are
}

var table = make(map[Kind]row)

func define(name Kind, severity string, command ...string) Kind {
	table[name] = row{severity: severity, command: command}
	return name
}

func defineRisk(name Kind, severity string, command ...string) Kind {
	table[name] = row{severity: severity, command: command, isRisk: true}
	return name
}

func defineWrong(name Kind, severity string, command ...string) Kind {
	table[name] = row{severity: severity, command: command, isWrong: true}
	return name
}

// Kinds returns all kinds of this build, sorted.
func Kinds() []Kind { return slices.Sorted(maps.Keys(table)) }

// MeansWrongResults reports whether results are or may be wrong, lost or repeated. That fires the
// alert, whatever the severity.
func (k Kind) MeansWrongResults() bool { return table[k].isWrong || table[k].isRisk }

// ShowsWrongResults is Notice.ShowsWrongResults for the usual case of a kind.
func (k Kind) ShowsWrongResults() bool { return table[k].isWrong }

// Severity says how bad a notice is. A kind that only a later build knows is a warning.
func (k Kind) Severity() string {
	if r, ok := table[k]; ok {
		return r.severity
	}
	return Warning
}

// Command returns the words of the verb that helps with a notice; nil if none does.
func (k Kind) Command() []string { return table[k].command }
