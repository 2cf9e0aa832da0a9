package backfill

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/tools/amend"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

// horizons has, by store and partition, the earliest time whose windows have not expired.
type horizons map[*store]map[int32]int64

// hasExpired reports whether a row has left its store. No tombstone tells the changelog of that.
func (h horizons) hasExpired(s *store, r row) bool {
	horizon, ok := h[s][r.partition]
	if !ok {
		return false
	}
	_, start, end, err := s.Split(r.Key)
	return err == nil && s.Layout.Form.ExpiresBy(start, end) < horizon
}

// findHorizons also keeps the brokers from deleting the new rows for their age.
func (x *execution) findHorizons(ctx context.Context) (horizons, error) {
	h, keeper := make(horizons), retention.New(x.c.Cluster)
	for i, s := range x.scope.stores {
		h[s] = make(map[int32]int64)
		for t := range x.run.Tasks {
			if t.Sub != s.sub || s.Layout.Form.Tail() == 0 {
				continue
			}
			at, hasRows, err := t.Observed(s.slot())
			if err == nil && hasRows {
				h[s][t.Partition] = t.Stores().Expiry(s.slot()).Horizon(at.Latest)
			}
			if err == nil && hasRows && !x.o.All { // else the restore does that
				err = x.c.Retry(ctx, "retention", func() error {
					return keeper.Protect(ctx, x.ledger.topics[i], s.Decl, at.Stream)
				})
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return h, nil
}

// writeDifferences sends what turns the application's rows and results into the recomputed ones.
func (x *execution) writeDifferences(ctx context.Context, txn *amend.Transaction, h horizons) error {
	x.o.Note("Writing the differences.")
	filters, err := x.erasedFilters()
	if err != nil {
		return err
	}
	l := x.ledger
	var writers []func(want, got []row) error
	for i, topic := range l.topics {
		send := func(r row) error { return txn.Send(ctx, topic, r.partition, r.Record) }
		if stores := x.scope.stores; i < len(stores) {
			writers = append(writers, x.storeWriter(stores[i], h, send))
		} else {
			writers = append(writers, x.outputWriter(x.outputs[i-len(stores)], filters[i-len(stores)], send))
		}
	}
	return walk(l.want, l.got, len(writers), func(i int, want, got []row) error { return writers[i](want, got) })
}

func (x *execution) storeWriter(s *store, h horizons, send func(row) error) func(want, got []row) error {
	if !s.isReplaced {
		return func(_, _ []row) error { return nil }
	}
	report := x.Stores[slices.Index(x.scope.replaced(), s)]
	*report = StoreReport{Name: s.Name, IsInternal: report.IsInternal, Keeping: report.Keeping}
	return func(wants, gots []row) error {
		want, got := lastOr(wants, gots), lastOr(gots, wants)
		switch {
		case want.Value == nil && got.Value == nil:
			return nil
		case len(wants) == 0 && report.KeepsUnmatched:
			report.Kept++
			return nil
		case report.keepsRow(s, want):
			if sameValue(want, got) || h.hasExpired(s, want) {
				return nil
			}
			report.Kept++
			if got.Value == nil {
				report.Absent++
			}
			return nil
		case h.hasExpired(s, want):
			if got.Value == nil || sameValue(want, got) {
				return nil
			}
			// Readers of the changelog, such as reconcile, would still find the wrong row. The right
			// one could have records of an erased key.
			want.Value = nil
			report.Deleted++
			report.Expired++
		case want.Value == nil:
			report.Deleted++
		case got.Value == nil:
			report.Added++
		case !sameValue(want, got):
			report.Changed++
		default:
			report.Unchanged++
			if want.Time == got.Time { // else the time is written, since TTLs and results depend on it
				return nil
			}
		}
		want.Headers = stores.LogHeaders(s.Decl, want.Value)
		return send(want)
	}
}

func (x *execution) outputWriter(out *output, erased *erasedFilter, send func(row) error) func(want, got []row) error {
	out.Sent, out.Unmatched, out.Unchecked, out.Withheld, out.Kept, out.Absent = 0, 0, 0, 0, 0, 0
	codecs, _ := x.catalog.Topic(out.Name)
	knowsAllKeys := x.knowsAllKeys(out)
	// Without their windows in the keys, several results of a group need not replace each other.
	hasSavedResults := out.HasEvents && out.HasOnePerKey && x.o.Start != nil
	hasValue := func(r row) bool { return r.Value != nil }
	return func(want, got []row) error {
		var missing []row
		var unmatched int64
		last := lastOr(want, got) // missingEvents overwrites want
		switch {
		case last.Key == nil && !out.HasEvents: // of --table: such an event is no value of a key
		case len(want) == 0 && !knowsAllKeys:
			unmatched = int64(len(filter(got, hasValue)))
		case len(got) == 0 && out.cutBefore > 0 && last.Time < out.cutBefore:
			out.Unchecked += int64(len(want))
		case hasSavedResults && isReplacedSince(want, got):
			missing = want[len(want)-1:]
		case out.HasEvents && x.ledger.hasWrongCorrection(out.Name, want, got):
			missing = want
		case out.HasEvents:
			missing = missingEvents(want, got)
		default:
			missing = missingUpdates(want, got)
		}
		if differing := unmatched + int64(len(missing)); differing > 0 && out.keepsResult(codecs.Key, last, got) {
			if out.HasOnePerKey { // the topic may have a result and its corrections
				differing = 1
			}
			out.Kept += differing
			if !slices.ContainsFunc(got, hasValue) {
				out.Absent += differing
			}
			return nil
		}
		out.Unmatched += unmatched
		for _, r := range missing {
			if erased.withholds(r, got) {
				out.Withheld++
				continue
			}
			out.Sent++
			if err := send(r); err != nil {
				return err
			}
		}
		return nil
	}
}

// knowsAllKeys reports whether a key that the recomputation has not sent must be deleted.
func (x *execution) knowsAllKeys(out *output) bool {
	mayLackKeys := out.KeepsUnmatched || x.ledger.lacksStart[out.Name]
	if out.HasEvents || mayLackKeys || slices.Contains(x.o.SharedOutputs, out.Name) {
		return false
	}
	// Only the last table decides whether the topic's consumers get tombstones.
	getsNoDeletes := slices.ContainsFunc(x.scope.records.Upstream((*graph.Node).StreamsUpdates, out.sinks...),
		func(n *graph.Node) bool { return n.DropsDeletes })
	if getsNoDeletes && !out.isAskedAsTable {
		return false
	}
	// The topic may be the only copy of windows that are older than the input.
	lacksPast := len(x.MissingHistory) > 0 || x.job.Reset != nil
	return !lacksPast || !slices.ContainsFunc(x.scope.records.Upstream(nil, out.sinks...), func(n *graph.Node) bool {
		return n.SendsUpdates() && x.scope.StoreOf(n).Layout.Form.Tail() > 0
	})
}

// missingUpdates returns the records that give a key of a table's topic the wanted value. After the
// topic has grown, the key may be in several partitions.
func missingUpdates(want, got []row) (missing []row) {
	last := lastOr(want, got)
	if last.Value != nil {
		if slices.ContainsFunc(got, func(r row) bool { return r.partition == last.partition && sameValue(r, last) }) {
			return nil
		}
		return append(want[:0], last)
	}
	for _, r := range got {
		if r.Value != nil {
			last.partition = r.partition
			missing = append(missing, last)
		}
	}
	return missing
}

// isReplacedSince reports whether a topic has got another final result after those that it had at
// the savepoint. Without this, a second correction of a result could not be undone.
func isReplacedSince(want, got []row) bool {
	n := len(want)
	return n > 0 && len(got) > n && slices.EqualFunc(want, got[:n], sameValue) && !sameValue(want[n-1], got[len(got)-1])
}

// missingEvents returns those of a group that a topic lacks.
func missingEvents(want, got []row) []row {
	got = got[reconcile.Replaced(len(want), got, func(r row) []byte { return r.Value }):]
	sent := make(map[string]int)
	for _, r := range got {
		sent[string(r.Value)]++
	}
	return slices.DeleteFunc(want, func(r row) bool {
		sent[string(r.Value)]--
		return sent[string(r.Value)] >= 0
	})
}
