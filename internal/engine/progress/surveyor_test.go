package progress_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/watermark"
)

// A partition counts as read after it has been at its end for MaxIdle. It also does if its event
// time stands still for long while its task keeps up.
func TestPartitionsWithNothingNewCountAsRead(t *testing.T) {
	type look struct {
		after           time.Duration // since the last look
		time, next, end int64
		read            bool
	}
	for name, c := range map[string]struct {
		maxIdle time.Duration
		looks   []look
	}{
		"at its end":                              {0, []look{{0, 5, 9, 9, true}, {time.Second, 5, 9, 10, false}, {time.Second, 6, 10, 10, true}}},
		"at its end for MaxIdle":                  {time.Minute, []look{{0, 5, 9, 9, false}, {59 * time.Second, 5, 9, 9, false}, {time.Second, 5, 9, 9, true}, {time.Second, 6, 9, 10, false}, {time.Second, 6, 10, 10, false}}},
		"old records alone":                       {0, []look{{0, 5, 8, 9, false}, {5 * time.Second, 5, 9, 12, false}, {5 * time.Second, 5, 12, 15, true}, {time.Second, 7, 15, 18, false}}},
		"the first record after a pause":          {0, []look{{0, 5, 9, 9, true}, {time.Hour, 5, 9, 10, false}, {9 * time.Second, 5, 9, 10, false}}},
		"the same, and others ask meanwhile":      {0, []look{{0, 5, 9, 9, true}, {7 * time.Second, 5, 9, 9, true}, {4 * time.Second, 5, 9, 10, false}}},
		"old records after a pause, with MaxIdle": {time.Minute, []look{{0, 5, 9, 9, false}, {time.Hour, 5, 9, 10, false}, {time.Minute, 5, 10, 11, false}, {time.Minute, 5, 11, 12, true}}},
		"records between two looks":               {time.Minute, []look{{0, 5, 9, 9, false}, {40 * time.Second, 6, 10, 10, false}, {40 * time.Second, 6, 10, 10, false}, {20 * time.Second, 6, 10, 10, true}}},
		"old records between two looks":           {time.Minute, []look{{0, 5, 9, 9, false}, {50 * time.Second, 5, 10, 10, false}, {50 * time.Second, 5, 11, 11, false}, {50 * time.Second, 5, 12, 12, true}}},
		"far behind and slow":                     {0, []look{{0, 5, 8, 90, false}, {time.Minute, 5, 20, 90, false}, {time.Minute, 5, 89, 90, false}}},
		"time moves, and the task":                {0, []look{{0, 5, 8, 9, false}, {time.Minute, 6, 9, 10, false}, {time.Minute, 7, 10, 11, false}}},
	} {
		t.Run(name, func(t *testing.T) {
			var idle watermark.Idle
			now := time.UnixMilli(0)
			for i, l := range c.looks {
				now = now.Add(l.after)
				p := idle.Look(watermark.TopicPartition{Topic: "orders"}, watermark.Partition{Time: l.time, Read: l.next >= l.end}, l.next, l.end, c.maxIdle, now)
				if p.Read != l.read {
					t.Errorf("look %d: read is %v", i, p.Read)
				}
			}
		})
	}
}
