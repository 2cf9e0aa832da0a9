//go:build scenarios

package simulator

import (
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/oldoffsets"
)

const (
	oldOffsetsMove   = "old offsets"
	oldOffsetsNotice = "a notice of old offsets"
)

// drawOldOffsets adds the move to some histories. A deploy or growth can move a store to another
// sub-topology, and oldoffsets.Overtaken would then take its former task for one with state.
func (h *History) drawOldOffsets(forced string) {
	r := rand.New(rand.NewPCG(h.Seed, 1<<35+13))
	if forced == oldOffsetsMove {
		h.isLean = false
	}
	isCovered := !h.isLean && !h.has(deployMove) && !h.has(growMove)
	if forced == "" && isCovered && r.IntN(8) == 0 {
		h.Moves = append(h.Moves, h.drawMove(r, oldOffsetsMove))
	}
}

// oldOffsets lets the coordinator answer with earlier offsets for a while, and replaces an instance
// meanwhile.
func (s *run) oldOffsets(r *rand.Rand) {
	group := s.application()
	for tries := 0; tries < 100 && !s.hasCommitted(); tries++ {
		s.sleep(50 * ms)
	}
	earlier, err := s.admin.FetchOffsets(s.ctx, group)
	if err != nil { // there is no group yet
		return
	}
	var old []kadm.OffsetResponse
	for pause := upTo(r, time.Second); len(old) == 0 && pause < time.Minute && s.sleep(pause); pause *= 4 {
		old, err = oldoffsets.Overtaken(s.ctx, earlier, kgo.SeedBrokers(s.Brokers...), kgo.Dialer(s.Dial))
		if err != nil { // expired records may be deleted during the read
			s.tell("the changelogs were not read: %v", err)
		}
	}
	if len(old) == 0 {
		return
	}
	d := 5*time.Second + upTo(r, 40*time.Second)
	s.tell("%d offsets of %s are old for %v", len(old), group, d)
	s.oldUntil.Store(time.Now().Add(d + lurks).UnixMilli()) // other faults can delay an answer
	s.net.add(d, fault{name: oldOffsetsMove, keys: []kmsg.Key{kmsg.OffsetFetch}, rewrite: answerWith(group, old)})
	s.hinder(d)
	s.replace(r, r.IntN(2) == 0)
	s.sleep(d)
}

func answerWith(group string, old []kadm.OffsetResponse) func(kmsg.Response) bool {
	return func(resp kmsg.Response) (isChanged bool) {
		for _, g := range resp.(*kmsg.OffsetFetchResponse).Groups {
			for _, t := range g.Topics {
				for i := range t.Partitions {
					p := &t.Partitions[i]
					if o, ok := oldAnswer(&t, p, old); ok && g.Group == group && p.ErrorCode == 0 {
						p.Offset, p.LeaderEpoch, p.Metadata = o.At, o.LeaderEpoch, &o.Metadata
						isChanged = true
					}
				}
			}
		}
		return isChanged
	}
}

// oldAnswer returns the offset that replaces p, if its task has old ones. An input that the task
// has first committed later gets none, because a coordinator applies a transaction as a whole.
func oldAnswer(t *kmsg.OffsetFetchResponseGroupTopic, p *kmsg.OffsetFetchResponseGroupTopicPartition,
	old []kadm.OffsetResponse) (_ kadm.Offset, isOld bool) {
	for _, o := range old {
		if p.Partition != o.Partition {
			continue
		}
		if t.Topic == o.Topic || t.TopicID == o.TopicID {
			return o.Offset, true
		}
		isOld = isOld || p.Metadata != nil && oldoffsets.AreOfOneTask(o.Metadata, *p.Metadata)
	}
	return kadm.Offset{At: -1, LeaderEpoch: -1}, isOld
}

// watchOldOffsets fails the history at a false notice of old offsets. It reads the log, since
// Health would miss a notice that soon ends.
func (s *run) watchOldOffsets(c *kolk.Config, in *process) {
	watch := func(_ []string, a slog.Attr) slog.Attr {
		switch {
		case a.Key != "problem" || !strings.Contains(a.Value.String(), "answer with old offsets"):
		case time.Now().UnixMilli() < s.oldUntil.Load():
			s.reached(oldOffsetsNotice)
		default:
			s.check(fmt.Errorf("the offsets are right, but %s says: %s", in.name, a.Value))
		}
		return slog.Attr{}
	}
	watcher := slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: watch})
	c.Logger = slog.New(slog.NewMultiHandler(c.Logger.Handler(), watcher))
}
