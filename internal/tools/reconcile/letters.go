package reconcile

import (
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// letter stands for the dead letters of one key.
type letter struct{ node, topic, key string }

// letterCount has their number on each side.
type letterCount [sides]int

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

func (w *witness) countLetter(key []byte, headers []engine.Header, s side) {
	l, ok := w.letterOf(key, headers)
	if !ok {
		return
	}
	if _, isKnown := w.letters[l]; !isKnown && int64(len(w.letters)) > w.Memory/4096 {
		l.key = ""
	}
	count := w.letters[l]
	count[s]++
	w.letters[l] = count
}

func (w *witness) doubtLetter(l letter, k *kind) {
	n, key, label := w.named(l.node), []byte(nil), l.node
	if n != nil {
		label = n.Label()
	}
	if in := w.inputs[l.topic]; in != nil {
		n = in.Node // a replay reaches all nodes
	}
	if l.key != "" {
		key = []byte(l.key)
	}
	if n != nil {
		w.doubtKey(w.raise(k, n, label), l.topic, key, -1)
	}
}

func (f *facts) letterTopics() []string {
	all := append([]string{"", f.Env.OnDecode.Topic, f.Env.OnProcess.Topic, f.Env.OnProduce.Topic},
		f.graph.DeadLetters...)
	slices.Sort(all)
	return slices.Compact(all)[1:]
}

// readLetters shows the application's dead letters to a witness.
func (j *job) readLetters(w *witness) error {
	for _, topic := range j.source.LackedCopies() {
		w.doubtLetter(letter{node: w.inputs[topic].Node.Name, topic: topic}, replayedInside)
	}
	if len(w.letterEnds) == 0 {
		return nil
	}
	replays, mayBeReplayed := j.readReplays()
	for _, r := range w.letterEnds {
		period := r
		j.between(&period)
		err := j.c.Read(j.ctx, r, func(rec changelog.Record) error {
			headers := recompute.HeadersOf(&rec)
			isInPeriod := period.From <= rec.Offset && rec.Offset < period.End
			if replays.IsRepeated(r, rec.Offset) {
				return nil
			}
			if isInPeriod {
				w.countLetter(rec.Key, headers, got)
			}
			mayHaveCopy := false
			if mayBeReplayed(r, rec.Offset) {
				mayHaveCopy = w.doubtReplayOf(rec.Key, headers)
			}
			if l, ok := w.letterOf(rec.Key, headers); ok && (isInPeriod || mayHaveCopy) {
				w.trail.add(w.inputs[l.topic], l.topic, rec.Key, rec.Value)
			}
			return nil
		})
		if err != nil {
			return recompute.UnlessDeleted(err)
		}
	}
	return nil
}

// readReplays also returns a function that tells whether a letter may have been replayed since the
// start. The savepoint has an earlier copy: in its rows, or among its unread records.
func (j *job) readReplays() (dlq.Replays, func(in changelog.Range, offset int64) bool) {
	replays, err := dlq.ReadReplays(j.ctx, j.c)
	if err != nil { // a comparison needs no right to read them
		return dlq.Replays{}, func(changelog.Range, int64) bool { return true }
	}
	return replays, func(in changelog.Range, offset int64) bool {
		at, isReplayed := replays.TimeOf(in, offset)
		isBeforeStart := j.Start != nil && at.Before(j.Start.Created)
		return isReplayed && !isBeforeStart
	}
}

// doubtReplayOf sees a dead letter that may have been replayed, and reports whether it is of a
// repartition topic. In a user's topic, doubtReplays would find the copy.
func (w *witness) doubtReplayOf(key []byte, headers []engine.Header) bool {
	l, ok := w.letterOf(key, headers)
	in := w.inputs[l.topic]
	isInside := ok && in != nil && in.Repartition
	if isInside {
		w.doubtLetter(l, replayedInside)
	}
	return isInside
}

// doubtLetters compares the dead letters of both sides. Like rows, the application has those of the
// first position, and may have those up to the second.
func (w *witness) doubtLetters() {
	for l, count := range w.letters {
		failsOnlyHere := count[got] < count[want]
		if failsOnlyHere || count[got] > count[want]+count[later] {
			w.doubtLetter(l, otherLetters)
		}
		if failsOnlyHere { // no recomputation shows which rows the record has reached
			w.trail.lose()
		}
	}
}
