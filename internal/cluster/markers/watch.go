package markers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/notice"
)

// Lost markers are not repaired in these cases:
//
//   - The marker is in __consumer_offsets. A task whose offsets stay held has a notice. But if a
//     later marker decides wrongly, and the task moves before its next commit, records are
//     processed twice or not at all.
//   - The cluster has a transaction.version below 2. Lowering it under load can also make the
//     broker fail to write its own transaction log, so that a restart of the application hangs.
//   - The process dies between the loss of a marker and its check, and the marker of a later abort
//     has reached the partition.

// watchEvery is long enough for a guard to repair its own markers first.
const watchEvery = time.Minute

// Watch sets a notice for each lost transaction whose id has the prefix, until ctx ends. This is
// for producers that are gone. Watch repairs nothing: two repairs under one id could abort each
// other, and with that the committed records.
func Watch(ctx context.Context, b Brokers, prefix string) {
	w := watcher{Brokers: b, prefix: prefix, denied: make(map[string]bool), noticed: make(map[opening]bool)}
	for retry.Sleep(ctx, watchEvery) {
		if is, _ := b.areAffected(ctx); is {
			w.report(ctx, w.stillOpen(ctx))
		}
	}
}

type watcher struct {
	Brokers
	prefix        string
	open, noticed map[opening]bool
	denied        map[string]bool // topics
}

// opening is the beginning of a transaction in a partition.
type opening struct {
	partition        partition
	producer, offset int64
}

func (o opening) subject() string {
	return fmt.Sprintf("transaction in %s, offset %d", o.partition, o.offset)
}

// stillOpen returns, by producer, the partitions with a transaction that was open at the last call
// too. It ends the notices of the others.
func (w *watcher) stillOpen(ctx context.Context) map[int64][]partition {
	views, err := w.views(ctx, w.partitions())
	if err != nil {
		return nil
	}
	open, still := make(map[opening]bool), make(map[int64][]partition)
	for p, v := range views {
		if errors.Is(v.err, kerr.TopicAuthorizationFailed) && !w.denied[p.Topic] {
			w.denied[p.Topic] = true
			w.Log.Warn("these brokers can lose transaction markers (KAFKA-20734); grant READ on the topic, "+
				"so that kolk can repair them", "topic", p.Topic)
		}
		for _, by := range v.open {
			o := opening{p, by.ProducerID, by.CurrentTxnStartOffset}
			if open[o] = true; w.open[o] {
				still[o.producer] = append(still[o.producer], p)
			}
		}
	}
	for o := range w.noticed {
		if !open[o] {
			delete(w.noticed, o)
			w.Notice(notice.End(o.subject()))
		}
	}
	w.open = open
	return still
}

// report sets the notices. What fails is asked again in the next round.
func (w *watcher) report(ctx context.Context, still map[int64][]partition) {
	if len(still) == 0 {
		return
	}
	listed, _ := kadm.NewClient(w.Client).ListTransactions(ctx, slices.Collect(maps.Keys(still)), nil)
	for id := range listed {
		if !strings.HasPrefix(id, w.prefix) {
			continue
		}
		txn, err := w.transaction(ctx, id)
		if err != nil {
			continue
		}
		views, _ := w.views(ctx, still[txn.ProducerID])
		for p, v := range views {
			if l := findLost(txn, p, v); l != nil {
				if isAlone, _ := w.isAlone(ctx, l, v); !isAlone {
					l.outcome = unknown
				}
				o := opening{p, l.open.ProducerID, l.open.CurrentTxnStartOffset}
				w.noticed[o] = true
				w.Notice(notice.Notice{Kind: notice.Marker, Subject: o.subject(), Problem: l.problem().Error(),
					Remedy: "start the instance that wrote it, with its state directory; if that is gone: " + l.remedy()})
			}
		}
	}
}
