package changelog

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// All records fit into one fetch while they are compressed.
func TestRestoreDecompressesLittleAtATime(t *testing.T) {
	t.Parallel()
	k := newKit(t, Config{FetchBytes: fetchUnit})
	k.create(logTopic, 1, nil)
	producer, value := k.producer("p", kgo.ProducerBatchCompression(kgo.Lz4Compression())), strings.Repeat("0", 600<<10)
	var got, want []string
	for i := range 30 {
		k.begin(producer, row(strconv.Itoa(i), value))
		commits := i > 5 && i%3 != 0
		if k.end(producer, kgo.TransactionEndTry(commits)); commits {
			want = append(want, strconv.Itoa(i))
		}
	}
	_, end := k.ends(logTopic, 0)
	_, err := k.reader.Restore(t.Context(), Range{Topic: logTopic, End: end}, func(records []Record) error {
		if bytes := len(records) * len(value); bytes > 3*fetchUnit {
			t.Errorf("%d bytes are in memory at once", bytes)
		}
		for _, r := range records {
			got = append(got, string(r.Key))
		}
		return nil
	}, nil)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("restored %v (%v), want %v", got, err, want)
	}
}
