package places

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

const (
	// firstTail is how many offsets FirstAfter tries first.
	firstTail = 1000
	// leadIn is how many records with clearly earlier places a tail must begin with. With fewer, they
	// may be backdated ones that follow the record which is looked for.
	leadIn = 100
)

// FirstAfter returns the offset of the first record whose place is later than a time, or the end of
// the range. It reads only the tail, so it suits a time near the end.
func (r Reader) FirstAfter(ctx context.Context, u Unread, at int64) (int64, error) {
	for size := int64(firstTail); ; size *= 2 {
		tail := u
		if u.End-size > u.From {
			tail.From, tail.Marks = u.End-size, meta.Marks{LoadEnd: u.Marks.LoadEnd}
		}
		first, earlier := u.End, 0
		isLongEnough := func() bool { return tail.From == u.From || earlier >= leadIn }
		err := r.Scan(ctx, tail, func(offset, place int64) bool {
			switch {
			case place > at:
				first = offset
				return false
			case place < at-order.Tolerance:
				earlier++
				return true
			}
			return isLongEnough()
		})
		if err != nil || isLongEnough() {
			return first, err
		}
	}
}
