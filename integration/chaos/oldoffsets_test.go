package chaos

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestLowerAndMissingOffsetsAreOlder(t *testing.T) {
	offsets := func(at ...int64) kadm.OffsetResponses {
		all := kadm.OffsetResponses{"in": {}}
		for p, o := range at {
			all["in"][int32(p)] = kadm.OffsetResponse{Offset: kadm.Offset{Topic: "in", Partition: int32(p), At: o}}
		}
		return all
	}
	if n := countOlder(offsets(5, 6, 4), offsets(5, 5, 5, 5)); n != 2 {
		t.Errorf("%d offsets are older, want the lower and the missing one", n)
	}
}
