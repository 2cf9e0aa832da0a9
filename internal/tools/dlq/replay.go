package dlq

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/replayed"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The limits of one transaction.
const (
	batchLetters = 500
	batchBytes   = 1 << 20
)

// Replay sends the selected letters to their sources, and returns how many it has sent. Letters
// that came after List are left for the next replay, so one that fails again makes no loop.
func (x *Listing) Replay(ctx context.Context) (sent int, err error) {
	c := x.scanner.c
	var found cluster.GroupCheck
	err = c.Retry(ctx, "group", func() (err error) {
		found, err = c.CheckGroup(ctx)
		return err
	})
	if err != nil {
		return 0, err
	}
	if found.OldMember != "" { // it would drop a letter that must enter at a node, and the letter would count as sent
		return 0, fmt.Errorf("%s runs %w", found.OldMember, cluster.ErrOldMember)
	}
	if err := checkNoRepair(ctx, c.Cluster); err != nil {
		return 0, err
	}
	return x.settle(ctx, false)
}

// checkNoRepair refuses while recomputed state is about to replace that of the application. It
// would lack the copies, and their letters would count as sent.
func checkNoRepair(ctx context.Context, c *cluster.Cluster) error {
	pauses := pause.NewClient(c)
	defer pauses.Close()
	all, err := pauses.List(ctx)
	if slices.ContainsFunc(all, func(p pause.Pause) bool { return p.Repair != nil || p.Backfill != 0 }) {
		return errors.New("replay dead letters: a backfill has not finished; replay after it, and after its restore if " +
			"`status` names one")
	}
	return err
}

// Dismiss notes that the selected letters are never to be sent, and returns their number.
func (x *Listing) Dismiss(ctx context.Context) (int, error) { return x.settle(ctx, true) }

func (x *Listing) settle(ctx context.Context, dismisses bool) (sent int, err error) {
	s, c := x.scanner, x.scanner.c
	verb, states := "replay", Replayable
	if dismisses {
		verb, states = "dismiss", Dismissible
	}
	if x.Selected == 0 {
		return 0, nil
	}
	if s.lock != "" {
		return 0, fmt.Errorf("%s dead letters: `%s` has not finished; run that again first", verb, s.lock)
	}
	for topic := range x.Sources {
		_, _ = c.Topics.LookUp(topic) // for its largest batch; without an answer, Kafka's default holds
	}
	w, err := newWriter(ctx, c)
	if err != nil {
		return 0, err
	}
	defer w.Close()
	// Only now that the former writer is fenced does the ledger stay as it is.
	var entries changelog.Range
	err = c.Retry(ctx, "ledger", func() (err error) {
		entries, err = w.ledger.Range(ctx, cluster.Written)
		return err
	})
	if err != nil {
		return 0, err
	}
	if !dismisses {
		if err := replayed.Announce(ctx, c.Cluster); err != nil {
			return 0, err
		}
	}
	var letters []*Letter
	var copies []*kgo.Record
	size := 0
	sorted, err := findSorted(ctx, c)
	if err != nil {
		return 0, err
	}
	flush := func() error {
		if len(letters) == 0 {
			return nil
		}
		err := w.commit(ctx, copies, func() []*kgo.Record { return w.entriesOf(letters, copies, c.HasTopology()) })
		if err == nil {
			sent, letters, copies, size = sent+len(letters), nil, nil, 0
		}
		return err
	}
	err = s.scan(ctx, entries, func(l *Letter) error {
		if !s.selects(l) || !slices.Contains(states, l.State) {
			return nil
		}
		if !dismisses {
			copies = append(copies, sorted.stamped(l.original()))
		}
		l.record.Key, l.record.Value = slices.Clone(l.record.Key), slices.Clone(l.record.Value) // its entry comes later
		letters, size = append(letters, l), size+len(l.record.Key)+len(l.record.Value)
		if size < batchBytes && len(letters) < batchLetters {
			return nil
		}
		return flush()
	})
	if err == nil {
		err = flush()
	}
	if err != nil {
		return sent, fmt.Errorf("%s dead letters, after %d of %d: %w", verb, sent, x.Selected, err)
	}
	return sent, nil
}

// entriesOf returns the entries of letters whose copies were written. Without copies, the letters
// are dismissed.
func (w *writer) entriesOf(letters []*Letter, copies []*kgo.Record, hasTopology bool) (all []*kgo.Record) {
	for i, l := range letters {
		e := replayed.Entry{Node: l.scope, IsDismissed: true, CoversNodes: !hasTopology}
		if len(copies) > 0 {
			e = l.replayEntry(copies[i].Offset)
		}
		all = append(all, w.settle(l, e))
	}
	return all
}

// OtherReaders returns, for each user's topic among the sources, the other groups with offsets for
// it. Groups that the client cannot describe are missing.
func (x *Listing) OtherReaders(ctx context.Context) map[string][]string {
	out, c := make(map[string][]string), x.scanner.c
	for topic := range x.Sources {
		if !x.scanner.inputs[topic].isInternal {
			out[topic] = []string{}
		}
	}
	if len(out) == 0 {
		return out
	}
	groups, _ := c.Admin.ListGroups(ctx)
	delete(groups, c.Application)
	offsets := c.TopicsOfGroups(ctx, groups.Groups())
	for _, group := range groups.Groups() {
		for topic := range out {
			if slices.Contains(offsets[group], topic) {
				out[topic] = append(out[topic], group)
			}
		}
	}
	return out
}
