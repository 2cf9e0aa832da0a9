package dlq

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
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
	return x.settle(ctx, false)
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
	var batch []*kgo.Record // each letter, and its entry
	size, letters := 0, 0
	sorted, err := findSorted(ctx, c)
	if err != nil {
		return 0, err
	}
	flush := func() error {
		err := w.commit(ctx, batch)
		if err == nil {
			sent, batch, size, letters = sent+letters, nil, 0, 0
		}
		return err
	}
	err = s.scan(ctx, entries, func(l *Letter) error {
		if !s.selects(l) || !slices.Contains(states, l.State) {
			return nil
		}
		if !dismisses {
			batch, size = append(batch, sorted.stamped(l.original())), size+len(l.record.Key)+len(l.record.Value)
		}
		batch = append(batch, w.settle(l, dismisses, c.HasTopology()))
		if letters++; size < batchBytes && letters < batchLetters {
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
