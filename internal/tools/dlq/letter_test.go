//go:build scenarios

package dlq

import (
	"bytes"
	"encoding/json/v2"
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/twmb/franz-go/pkg/kgo"
)

func letterOf(topic, partition, offset string, value []byte, at int64) *Letter {
	r := changelog.Record{Offset: 17, Key: []byte("k"), Value: value, Timestamp: at}
	for key, v := range map[string]string{"topic": topic, "partition": partition, "offset": offset, "message": topic} {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: sourceHeaders + key, Value: []byte(v)})
	}
	return parse(changelog.Range{Topic: "dead", ID: [16]byte{1}, Partition: 2}, r)
}

// With other keys, a later release would replay letters a second time.
func TestLedgerKeysKeepTheirBytes(t *testing.T) {
	l := letterOf("in", "3", "2177", []byte("v"), 0)
	const want = "replayed dead.01000000000000000000000000000000.2 17 aba2bcf4887979f1bdf5e395da50ffc7"
	if got := fmt.Sprintf(replayedKey, l.at.log, l.at.offset, l.origin()); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzLetter(f *testing.F) {
	f.Add("in", "3", "2177", []byte(`{"a":1}`), int64(0))
	f.Add("\xff", "-1", "", []byte{0xff}, int64(1)<<62)
	f.Add("in", "2147483648", "1", []byte{}, int64(-1))
	f.Fuzz(func(t *testing.T, topic, partition, offset string, value []byte, at int64) {
		l := letterOf(topic, partition, offset, value, at)
		if _, err := json.Marshal(l.decoded(text.New(t.Context(), nil, "shop"))); err != nil {
			t.Error(err)
		}
		if r := l.original(); r.Partition < 0 || len(r.Headers) != 1 || !bytes.Equal(r.Value, value) {
			t.Errorf("the replayed record: %+v", r)
		}
	})
}
