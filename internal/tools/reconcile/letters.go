package reconcile

import (
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// letter stands for the dead letters of one key.
type letter struct{ node, topic, key string }

// letterOf returns what the headers of a dead letter say. ok is false for other records.
func (w *witness) letterOf(key []byte, headers []engine.Header) (l letter, ok bool) {
	app := w.Env.App
	for _, h := range headers {
		switch h.Key {
		case "kolk.node":
			l.node, l.key = string(h.Value), string(key)
		case "__streams.errors.topic":
			l.topic = string(h.Value)
		case "kolk.application":
			app = string(h.Value)
		}
	}
	return l, l.node != "" && app == w.Env.App
}

func (w *witness) countLetter(key []byte, headers []engine.Header, by int) {
	if l, ok := w.letterOf(key, headers); ok {
		if int64(len(w.letters)) > w.Memory/4096 && w.letters[l] == 0 {
			l.key = ""
		}
		w.letters[l] += by
	}
}

func (w *witness) doubtLetter(l letter, format string) {
	n, key := w.named(l.node), []byte(nil)
	if in := w.inputs[l.topic]; in != nil {
		n = in.Node // a replay reaches all nodes
	}
	if l.key != "" {
		key = []byte(l.key)
	}
	if n != nil {
		w.doubtKey(w.v.doubts.add(n, format, l.node), l.topic, key, -1)
	}
}

func (j *job) letterTopics() []string {
	all := append([]string{"", j.Env.OnDecode.Topic, j.Env.OnProcess.Topic, j.Env.OnProduce.Topic},
		j.graph.DeadLetters...)
	slices.Sort(all)
	return slices.Compact(all)[1:]
}

// doubtLetters compares the dead letters of both sides.
func (w *witness) doubtLetters() error {
	ranges, err := w.c.Ranges(w.ctx, cluster.Written, w.letterTopics()...)
	if err != nil || len(ranges) == 0 {
		return err
	}
	_, err = w.c.Ranges(w.ctx, cluster.Written, admin.ReplayedTopic(w.Env.App))
	hasReplayed := !cluster.IsGone(err)
	for _, r := range ranges {
		period := r
		w.between(&period)
		if err := w.c.Read(w.ctx, r, func(rec changelog.Record) error {
			headers := recompute.HeadersOf(&rec)
			if period.From <= rec.Offset && rec.Offset < period.End {
				w.countLetter(rec.Key, headers, -1)
			}
			l, ok := w.letterOf(rec.Key, headers)
			if in := w.inputs[l.topic]; ok && hasReplayed && in != nil && in.Repartition {
				w.doubtLetter(l, "dead letters of %q may have been replayed, which the input does not show; see `dlq list`")
			}
			return nil
		}); err != nil {
			return recompute.UnlessDeleted(err)
		}
	}
	for l, more := range w.letters {
		if more != 0 {
			w.doubtLetter(l, "the application has sent other dead letters at %q than the recomputation; see `dlq list`")
		}
	}
	return nil
}
