//go:build scenarios

package apptest

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// What was committed of a repartition topic is deleted, so that its disk does not grow for ever;
// what was not is kept.
func TestPurge(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		r := w.Start(countingValues(), w.Config("app")).Ready()
		w.Send("words", "1=a", "2=b", "3=a")
		w.Settled("app", "words", "app-counts-repartition")
		w.Wait(retention.Interval + time.Second)
		starts, err := w.Admin.ListStartOffsets(w.T.Context(), "app-counts-repartition")
		if err != nil {
			t.Fatal(err)
		}
		if s, _ := starts.Lookup("app-counts-repartition", 0); s.Offset < 3 {
			t.Errorf("the topic still begins at %d", s.Offset)
		}
		if starts, err = w.Admin.ListStartOffsets(w.T.Context(), "words"); err != nil {
			t.Fatal(err)
		}
		if s, _ := starts.Lookup("words", 0); s.Offset != 0 {
			t.Errorf("the user's topic begins at %d", s.Offset)
		}
		w.Send("words", "4=a")
		w.Settled("app", "words", "app-counts-repartition")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 1})
	})
}

// Whoever may not delete records is told so: nothing else keeps repartition topics small.
func TestPurgeDenied(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		var isAllowed atomic.Bool
		w.Fake.ControlKey(int16(kmsg.DeleteRecords), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := req.ResponseKind().(*kmsg.DeleteRecordsResponse)
			for _, topic := range req.(*kmsg.DeleteRecordsRequest).Topics {
				denied := kmsg.NewDeleteRecordsResponseTopic()
				denied.Topic = topic.Topic
				for _, p := range topic.Partitions {
					of := kmsg.NewDeleteRecordsResponseTopicPartition()
					of.Partition, of.ErrorCode = p.Partition, kerr.TopicAuthorizationFailed.Code
					denied.Partitions = append(denied.Partitions, of)
				}
				resp.Topics = append(resp.Topics, denied)
			}
			return resp, nil, !isAllowed.Load()
		})
		r := w.Start(countingValues(), w.Config("app")).Ready()
		for _, want := range []int{1, 0} {
			w.Send("words", "1=a")
			w.Settled("app", "words", "app-counts-repartition")
			w.Wait(retention.Interval + time.Second)
			if h := r.App.Health(); len(h.Notices) != want || want > 0 && !strings.Contains(h.Notices[0].Remedy, "DELETE") {
				t.Errorf("notices %+v, want %d", h.Notices, want)
			}
			isAllowed.Store(true)
		}
	})
}
