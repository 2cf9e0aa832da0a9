//go:build scenarios

package savepoint

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTooLargeErrorBlamesTheRowOnlyNearTheLimit(t *testing.T) {
	large := make([]byte, 990)
	for name, c := range map[string]struct {
		row  kgo.Record
		want string
	}{
		"small row":    {kgo.Record{Value: []byte("x")}, "set max.request.size"},
		"large value":  {kgo.Record{Value: large}, "raise max.message.bytes"},
		"large header": {kgo.Record{Headers: []kgo.RecordHeader{{Value: large}}}, "raise max.message.bytes"},
	} {
		got := tooLargeError(&c.row, 1000, kerr.MessageTooLarge).Error()
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q in it", name, got, c.want)
		}
	}
}
