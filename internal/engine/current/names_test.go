package current

import (
	"fmt"
	"math"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func skipName(offset int64, id [16]byte) string {
	return SkipName(&RecordError{Topic: "orders", Partition: 3, Offset: offset, TopicID: id})
}

func TestSkipNameCanBeReadAgain(t *testing.T) {
	equal(t, "without an id", skipName(7, [16]byte{}), "orders/3@7")
	for i := range byte(100) { // some hashes begin with a zero
		id := [16]byte{i, 1}
		equal(t, "name", skipName(7, id), fmt.Sprintf("orders/3@7:%04x", meta.LogHash(id)))
		equal(t, "parts", results(ParseRecordName(skipName(7, id))), results("orders", int32(3), int64(7), true))
	}
	equal(t, "the largest numbers", results(ParseRecordName(RecordName("a.b", math.MaxInt32, math.MaxInt64))),
		results("a.b", int32(math.MaxInt32), int64(math.MaxInt64), true))
}

func TestMalformedRecordNamesAreRefused(t *testing.T) {
	for _, name := range []string{"", "t", "t/3", "t/@7", "t/3@", "t/-3@7", "t/3@-7", "t/x@7", "t/3@7:abc",
		"t/3@7:abcde", "t/3@7:abcd1", "t/3@7:wxyz", "t/2147483648@7", "t/3@9223372036854775808"} {
		if _, _, _, ok := ParseRecordName(name); ok {
			t.Errorf("%q is accepted", name)
		}
	}
}

func TestNameSkipsNothingInATopicThatWasCreatedAgain(t *testing.T) {
	former := skipName(3, [16]byte{4})
	names := []string{"users/3@8", "orders/2@9", "orders/3@1", skipName(2, ordersID), former}
	equal(t, "with an id", results(Skipped(names, "orders", 3, ordersID)), results([]int64{1, 2}, []string{former}))
	equal(t, "without", results(Skipped(names, "orders", 3, [16]byte{})), results([]int64{1, 2, 3}, []string(nil)))
}
