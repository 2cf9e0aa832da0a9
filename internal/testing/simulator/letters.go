//go:build scenarios

package simulator

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
)

const (
	lettersMove  = "dead letters"
	lettersTopic = "letters"
)

// deadLetters writes records that cannot be decoded, and replays or dismisses their letters.
// They fail again, so no result changes.
func (s *run) deadLetters(r *rand.Rand) {
	inputs := slices.DeleteFunc(slices.Clone(s.Case.Topics), func(t catalog.Topic) bool { return !t.IsStream })
	if len(inputs) == 0 {
		return
	}
	if s.reliesOnMoments() { // the transaction of a replay would hide a part of a burst
		<-s.isFed
	}
	defer s.holdProducer()()
	var bad []*kgo.Record
	for i := range 1 + r.IntN(3) {
		t := pick(r, inputs...)
		bad = append(bad, &kgo.Record{Topic: t.Name, Partition: r.Int32N(t.Partitions), Key: []byte("a"),
			Value: fmt.Appendf(nil, "no number %d/%d", r.Uint32(), i), Timestamp: time.UnixMilli(s.Case.Oldest())})
	}
	if !s.check(s.produce(bad)) {
		return
	}
	if !s.awaitLetters(bad) {
		s.lastly(func() error {
			if !s.awaitLetters(bad) && s.ctx.Err() == nil {
				return errors.New("a record that cannot be decoded has no dead letter")
			}
			return nil
		})
		return
	}
	app := s.application()
	const states = "--state waiting,risky,dropped"
	mayBeDismissed := r.IntN(3) == 0
	isDismissed := mayBeDismissed && s.insist(r, app, "dlq dismiss", states) == nil
	if !mayBeDismissed && r.IntN(4) == 0 { // both at once: either may win
		rival := s.newCall(app, "dlq dismiss", states)
		mayBeDismissed = true
		s.moving.Go(func() { s.execute(rival) })
		defer func() { <-rival.ended }()
	}
	isReplayed := s.insist(r, app, "dlq replay", states) == nil && !mayBeDismissed
	s.lastly(func() error { return s.checkLedger(app) })
	s.lastly(func() error { return s.checkReplays(bad, isReplayed, isDismissed) })
}

// awaitLetters reports whether each record has a letter within a minute. A pause may prevent that.
func (s *run) awaitLetters(bad []*kgo.Record) bool {
	o, err := s.newReader([]string{lettersTopic})
	if !s.check(err) {
		return false
	}
	defer o.client.Close()
	for end := time.Now().Add(time.Minute); time.Now().Before(end) && s.sleep(time.Second); {
		if _, err := s.read(o); !s.check(err) {
			return false
		}
		if !slices.ContainsFunc(bad, func(b *kgo.Record) bool { return len(withValue(o.records, b.Value)) == 0 }) {
			return true
		}
	}
	return false
}

func withValue(all []*kgo.Record, value []byte) []*kgo.Record {
	with, _ := split(all, func(r *kgo.Record) bool { return bytes.Equal(r.Value, value) })
	return with
}

// checkReplays finds letters that were sent twice, or against the word of a verb.
func (s *run) checkReplays(bad []*kgo.Record, isReplayed, isDismissed bool) error {
	all, err := s.readAll(s.topics(isInput))
	for _, b := range bad {
		sent := make(map[string]int)
		for _, r := range withValue(all, b.Value) {
			for _, h := range r.Headers {
				if id := string(h.Value); h.Key == dlq.ReplayHeader {
					if sent[id]++; sent[id] > 1 {
						err = errors.Join(err, fmt.Errorf("dlq replay has sent letter %s twice", id))
					}
				}
			}
		}
		if isReplayed && len(sent) == 0 {
			err = errors.Join(err, fmt.Errorf("dlq replay has succeeded, but has not sent %q", b.Value))
		} else if isDismissed && len(sent) > 0 && !s.wasReset.Load() { // which gives a new letter
			err = errors.Join(err, fmt.Errorf("dlq replay has sent %q, whose letter was dismissed", b.Value))
		}
	}
	return err
}

// checkLedger finds letters that two verbs have settled.
func (s *run) checkLedger(app string) error {
	topics, err := s.admin.ListTopics(s.ctx)
	if err != nil || !topics.Has(admin.ReplayedTopic(app)) {
		return err
	}
	all, err := s.readAll([]string{admin.ReplayedTopic(app)})
	seen := make(map[string]bool)
	for _, r := range all {
		if key := string(r.Key); seen[key] && strings.HasPrefix(key, "replayed") {
			return fmt.Errorf("two verbs have written the entry %q", key)
		}
		seen[string(r.Key)] = true
	}
	return err
}
