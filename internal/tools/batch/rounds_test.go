//go:build scenarios

package batch

import (
	"encoding/json/v2"
	"errors"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// The tests of whole jobs are in internal/testing/onelog.

func TestRoundCountsOnlyIfAllTasksHaveReported(t *testing.T) {
	const first = `{"Epoch":"7","Partition":0,"Next":{"in":5},"Remains":{"Newest":1}}`
	for name, c := range map[string]struct {
		second  string
		reports int
		err     error
	}{
		"both":               {`{"Epoch":"7","Partition":1,"Next":{"in":3},"Remains":{"Newest":2}}`, 2, nil},
		"no report":          {`{"Epoch":"7","Partition":1,"Next":{"in":3}}`, 0, ErrRefused},
		"a former owner":     {`{"Epoch":"6","Partition":1,"Next":{"in":3}}`, 0, nil},
		"an unmatched topic": {`{"Epoch":"7","Partition":1,"Next":{},"Remains":{"Newest":2}}`, 0, nil},
	} {
		var acks []pause.Ack
		if err := json.Unmarshal([]byte("["+first+","+c.second+"]"), &acks); err != nil {
			t.Fatal(err)
		}
		got, err := remainsIn(acks, pause.Offsets{"in": {0: 5, 1: 3}})
		if len(got) != c.reports || !errors.Is(err, c.err) {
			t.Errorf("%s: got %v, %v; want %d reports, %v", name, got, err, c.reports, c.err)
		}
	}
}
