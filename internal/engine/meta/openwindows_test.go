package meta

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

func TestOpenWindowsTakeOnlySpareRoom(t *testing.T) {
	kept, leftOut := 0, 0
	for stores := 1; stores < 200; stores += 7 {
		without, with := Meta{PartitionTime: 5000}, Meta{PartitionTime: 5000}
		for i := range stores {
			p := Part{Name: uint32(i + 1), Format: 1 << 16, Since: -1, Left: -1, Clocks: noClocks}
			without.Parts = append(without.Parts, p)
			if i%5 != 4 {
				p.Open = state.OpenWindows{Shape: fmt.Sprintf("daily(zone%d)", i/2), Overlaps: i/2%2 == 0,
					First: int64(i), Last: 9000}
			}
			with.Parts = append(with.Parts, p)
		}
		text := with.Encode()
		if text == without.Encode() {
			leftOut++
			continue
		}
		kept++
		positions := make([]Position, stores)
		for i := range positions {
			positions[i].Next = 1 << 62
		}
		got, err := DecodeMeta(WithPositions(text, positions))
		if err != nil || len(got.Positions) != stores {
			t.Fatalf("%d stores: got %d positions, and the error %v", stores, len(got.Positions), err)
		}
		for _, want := range with.Parts {
			if p := got.Part(want.Name); p.Open != want.Open {
				t.Errorf("%d stores: got %v, want %v", stores, p.Open, want.Open)
			}
		}
	}
	if kept == 0 || leftOut == 0 {
		t.Errorf("the field was kept %d times and left out %d times, want both", kept, leftOut)
	}
}

// A rollback to 0.5.0 must skip the field and drop it, which that release does for odd tags.
func TestOpenWindowsHaveAnOddTag(t *testing.T) {
	m := Meta{Parts: []Part{{Name: 1, Since: -1, Left: -1, Clocks: noClocks, Open: state.OpenWindows{Shape: "x"}}}}
	_, all, err := decodeUnpadded(m.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if field := all[len(m.encodeUnpadded(0)):]; field[0]%2 != 1 || int(field[1]) != len(field)-2 {
		t.Errorf("the metadata ends with %x, want one field with an odd tag", field)
	}
}

// The positions are those of the whole task, whose other inputs may feed more stores.
func TestOpenWindowsAndTheTaskCountGiveWayToPositions(t *testing.T) {
	without := Meta{Parts: []Part{{Name: 1, Format: 1 << 16, Since: -1, Left: -1, Clocks: noClocks}}}
	with := Meta{Parts: []Part{without.Parts[0]}, Source: Source{TaskCount: Some(4)}}
	with.Parts[0].Open = state.OpenWindows{Shape: "daily(Europe/Berlin)"}
	var most []Position
	for WithPositions(without.Encode(), append(most, Position{})) != without.Encode() {
		most = append(most, Position{})
	}
	if got, want := WithPositions(with.Encode(), most), WithPositions(without.Encode(), most); got != want {
		t.Errorf("got %d characters, want the %d with all positions", len(got), len(want))
	}
	if got := WithPositions(with.Encode(), append(most, Position{})); got != with.Encode() {
		t.Errorf("got %q, want the unchanged metadata if the positions cannot fit", got)
	}
}
