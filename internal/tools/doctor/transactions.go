package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/markers"
	"github.com/twmb/franz-go/pkg/kadm"
)

func (x *examiner) transactions(ctx context.Context) error {
	var parts kadm.TopicsSet
	for _, t := range x.topics {
		if t.Topic != cluster.OfTransactions.Topic {
			parts.Add(t.Topic, t.Partitions.Numbers()...)
		}
	}
	if len(parts) == 0 {
		x.add(Unchecked, "", "no topic was found", "")
	}
	// The prefix alone would also match the ids of an application with a longer name.
	ours := regexp.MustCompile("^" + regexp.QuoteMeta(x.c.Application) + `-([0-9a-f]{16}-\d+|dlq-replay)$`)
	found, unchecked, err := x.c.Markers().Survey(ctx, parts, ours.MatchString)
	for _, topic := range slices.Sorted(maps.Keys(unchecked)) {
		x.add(Unchecked, topic, unchecked[topic].Error(), "the check needs Kafka 3.0, a leader, and READ on the topic")
	}
	for _, t := range found {
		isOurs := ours.MatchString(t.TransactionalID)
		if !isOurs && strings.HasPrefix(t.At, cluster.OfGroups.Topic+"/") {
			continue
		}
		x.Transactions = append(x.Transactions, t)
		of := fmt.Sprintf("readers wait for a transaction of %q", t.TransactionalID)
		switch {
		case t.Outcome == markers.Ongoing:
			x.add(Warning, t.At, of+" that has been open for some seconds", "nothing: its producer or its timeout ends it")
		case t.Outcome == markers.Hidden:
			x.add(Warning, t.At, "readers wait for a transaction that no coordinator shows, so it may hang",
				"grant DESCRIBE on all transactional ids; if it is still not shown, its id has expired, and only "+
					"kafka-transactions.sh abort ends it")
		case t.IsProven():
			x.add(Problem, t.At, of+" that hangs; it was "+t.Outcome, "`doctor --execute` writes that marker")
		case isOurs:
			x.add(Problem, t.At, of+" that hangs; its outcome is unknown",
				"start the instance that wrote it, whose state directory may know; if that fails, "+abort(t))
		default:
			x.add(Problem, t.At, of+" that hangs; its outcome is unknown", "ask those who run that producer; or, "+abort(t))
		}
	}
	return err
}

func abort(t markers.Transaction) string {
	cost := "its records there"
	if strings.HasPrefix(t.At, cluster.OfGroups.Topic+"/") {
		cost = "counting its input twice"
	}
	return fmt.Sprintf("at the cost of %s if it was committed, run `doctor --abort %s --execute`", cost, t.At)
}

// ErrRefused means that a transaction must not be aborted.
var ErrRefused = errors.New("abort refused")

// Repairs returns the transactions to end: those with a proven outcome, and those of an unknown one
// that the operator has named.
func (r *Report) Repairs(aborts []string) (out []markers.Transaction, err error) {
	for _, t := range r.Transactions {
		switch isNamed := slices.Contains(aborts, t.At); {
		case isNamed && t.Outcome != markers.Unknown && t.Outcome != "aborted":
			return nil, fmt.Errorf("%w: the transaction at %s is %s; leave out --abort", ErrRefused, t.At, t.Outcome)
		case isNamed || t.IsProven():
			out = append(out, t)
		}
	}
	return out, nil
}

// Repair writes the marker of a result of Repairs.
func Repair(ctx context.Context, c *admin.Client, t markers.Transaction) error {
	err, remedy := c.Markers().End(ctx, t), "run `doctor` again"
	if admin.IsDenied(err) {
		remedy = "grant ALTER on the cluster, or start the instance that wrote it, with its state directory"
	}
	if err != nil {
		return fmt.Errorf("write the marker of the transaction at %s: %w; %s", t.At, err, remedy)
	}
	return nil
}
