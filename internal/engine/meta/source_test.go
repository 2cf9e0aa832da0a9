package meta

import (
	"strings"
	"testing"
)

func TestTaskCountCostsNoOtherFieldItsRoom(t *testing.T) {
	hasLostIt := false
	for n := 2900; n < 3100; n++ {
		m := Meta{TransactionalID: strings.Repeat("x", n), Source: Source{Offset: Some(7)}}
		without := m.Encode()
		m.Source.TaskCount = Some(4)
		with := m.Encode()
		got, err := DecodeMeta(with)
		if err != nil || !got.Source.TaskCount.IsSet && with != without {
			t.Fatalf("with an id of %d bytes, the metadata is %+v (%v)", n, got, err)
		}
		hasLostIt = hasLostIt || got.Source.Offset.IsSet && !got.Source.TaskCount.IsSet
	}
	if !hasLostIt {
		t.Error("the count never made room for the offset")
	}
}
