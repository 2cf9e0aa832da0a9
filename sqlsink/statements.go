package sqlsink

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/notice"
)

// Two sinks of one name in one application join one group, and each gets only some partitions. So
// members publish what they write with their offsets, and compare it.

const (
	// deployLasts is how long members may write to different tables before that is critical.
	deployLasts = 15 * time.Minute
	// memberLasts is how long a member counts as running after its last note.
	memberLasts = 6 * checkEvery
)

// signature has hashes of what a sink writes. Table is empty if the statement does not show it.
type signature struct {
	Statement string `json:"statement"`
	Table     string `json:"table,omitempty"`
}

// targetTable finds the table's name, without its schema, in a lowercase statement without quotes.
var targetTable = regexp.MustCompile(`^(?:(?:\w+ ){1,3}into|update(?: only| ignore| or \w+)?) (?:[^ (]+\.)?([^ (]+)`)

func (s *Sink) sign() signature {
	queries := s.queries
	if s.upsert != nil {
		queries = []string{s.upsert.inserts[postgres]}
	}
	hash := func(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }
	text := strings.Join(strings.Fields(strings.Join(queries, " ")), " ")
	out := signature{Statement: hash(text)}
	unquoted := strings.NewReplacer(`"`, "", "`", "").Replace(strings.ToLower(text))
	if match := targetTable.FindStringSubmatch(unquoted); match != nil {
		out.Table = hash(match[1])
	}
	return out
}

// otherWriters follows the members whose signature differs from this one's.
type otherWriters struct {
	own                 signature
	notedAt             map[int32]int64 // note.At of each partition, as last seen
	statementAt         time.Time       // when another statement was last seen
	tableSince, tableAt time.Time       // when another table was first and last seen
}

// see takes the current note of a partition.
func (o *otherWriters) see(index int32, n note, now time.Time) {
	last, isKnown := o.notedAt[index]
	o.notedAt[index] = n.At
	// A note that does not change may be from a member that has stopped. 0.4.0 has no signature.
	isRunning := isKnown && last != n.At
	if !isRunning || n.Writes == (signature{}) || n.Writes == o.own {
		return
	}
	o.statementAt = now
	if n.Writes.Table == "" || o.own.Table == "" || n.Writes.Table == o.own.Table {
		return
	}
	if now.Sub(o.tableAt) > memberLasts {
		o.tableSince = now
	}
	o.tableAt = now
}

// differences is false for table until that has outlasted a deploy. Another statement for the same
// table can be right for any time, as in a canary.
func (o *otherWriters) differences(now time.Time) (statement, table bool) {
	statement = now.Sub(o.statementAt) <= memberLasts
	table = now.Sub(o.tableAt) <= memberLasts && o.tableAt.Sub(o.tableSince) >= deployLasts
	return statement, table
}

var ofStatements, ofTables = concern{ofGroup, "statements"}, concern{ofGroup, "tables"}

// compareStatements returns a check for repeat.
func (m *member) compareStatements() func(context.Context, *kgo.Client) {
	others := otherWriters{own: m.signature, notedAt: make(map[int32]int64)}
	return func(ctx context.Context, cl *kgo.Client) {
		for _, o := range m.published(ctx, cl) {
			var n note
			err := json.Unmarshal([]byte(o.Stamped), &n)
			if err == nil && o.Topic == m.topic && n.Version == noteVersion {
				others.see(o.Partition, n, time.Now())
			}
		}
		var ofStatement, ofTable string
		switch statement, table := others.differences(time.Now()); {
		case table:
			ofTable = "another member of group " + m.groupName() + " keeps writing to another table, " +
				"so each table lacks the partitions of the other"
		case statement:
			ofStatement = "another member of group " + m.groupName() + " has another statement, " +
				"and each gets only its own partitions"
		}
		const remedy = "if two sinks are meant, " + ownNames
		m.warn(ofTables, notice.SinkRows, ofTable, remedy)
		m.warn(ofStatements, notice.SinkTable, ofStatement, "this is normal during a deploy; "+remedy)
	}
}
