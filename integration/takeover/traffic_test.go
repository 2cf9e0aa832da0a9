package takeover

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func result(key string, count byte, partition int32) *kgo.Record {
	return &kgo.Record{Key: []byte(key), Value: []byte{7: count}, Partition: partition}
}

func TestTrafficRefusesWrongCounts(t *testing.T) {
	for name, counts := range map[string][]byte{"lost": {2}, "repeated": {1, 1}, "counted twice": {1, 2, 3}} {
		tr := newTraffic(1)
		tr.sent[0] = 2
		for i, count := range counts {
			if err := tr.take(result("0", count, 0), time.Now()); (err != nil) != (i == len(counts)-1) {
				t.Errorf("%s, result %d: %v", name, i, err)
			}
		}
	}
}

func TestOtherPartitionsHideNoPause(t *testing.T) {
	tr := newTraffic(2)
	tr.sent = []uint32{2, 2}
	for i, r := range []*kgo.Record{result("0", 1, 0), result("1", 1, 1), result("1", 2, 1), result("0", 2, 0)} {
		if err := tr.take(r, time.Unix(int64(100+i), 0)); err != nil {
			t.Fatal(err)
		}
	}
	if longest, _ := tr.reset(); longest != 3*time.Second {
		t.Errorf("the longest pause is %v, want 3s", longest)
	}
}
