package sqlsink

import (
	"context"
	"time"
)

// driverZone finds out in which zone the driver of MySQL sends times. That is UTC, unless the
// address has loc. A DATETIME has no zone of its own, so the sink must not overrule loc: the
// program would read other times back, and keys would miss the rows that they have.
type driverZone struct {
	isKnown, isUTC bool
	offsets        map[time.Time]time.Duration // at the starts of some weeks
}

// seasons has a time in each half of the year, so one of them has daylight saving time.
var seasons = [2]time.Time{time.Date(2026, 1, 15, 12, 0, 0, 0, time.UTC), time.Date(2026, 7, 15, 12, 0, 0, 0, time.UTC)}

// lookUp returns the zone's offset at a time, and whether an earlier time is sent the same.
func (z *driverZone) lookUp(ctx context.Context, tx session, at time.Time) (_ time.Duration, isRepeated bool, _ error) {
	if !z.isKnown {
		winter, summer, err := askOffsets(ctx, tx, seasons[0], seasons[1])
		if err != nil {
			return 0, false, err
		}
		z.isKnown, z.isUTC = true, winter == 0 && summer == 0
	}
	if z.isUTC || at.Year() <= 1 || at.Year() >= 9999 { // the driver refuses the weeks beyond those
		return 0, false, nil
	}
	before, after, err := z.around(ctx, tx, at)
	if err != nil || before == after {
		return before, false, err
	}
	// If the clocks were put back just before, this earlier time still has the old offset.
	offset, earlier, err := askOffsets(ctx, tx, at, at.Add(after-before))
	return offset, after < before && offset == after && earlier == before, err
}

// around returns the offsets at the ends of a span that has the time, and the day before it.
func (z *driverZone) around(ctx context.Context, tx session, at time.Time) (before, after time.Duration, err error) {
	const week, maxWeeks = 7 * day, 10_000
	start := at.Add(-day).Truncate(week)
	end := start.Add(2 * week)
	before, hasStart := z.offsets[start]
	after, hasEnd := z.offsets[end]
	if hasStart && hasEnd {
		return before, after, nil
	}
	if before, after, err = askOffsets(ctx, tx, start, end); err != nil {
		return 0, 0, err
	}
	if z.offsets == nil || len(z.offsets) > maxWeeks {
		z.offsets = make(map[time.Time]time.Duration)
	}
	z.offsets[start], z.offsets[end] = before, after
	return before, after, nil
}

// askOffsets sends two times as the driver does, and as text in UTC.
func askOffsets(ctx context.Context, tx session, a, b time.Time) (ofA, ofB time.Duration, err error) {
	a, b = a.Truncate(time.Second), b.Truncate(time.Second)
	err = tx.QueryRowContext(ctx, "SELECT TIMESTAMPDIFF(SECOND, ?, ?), TIMESTAMPDIFF(SECOND, ?, ?)",
		a.Format(time.DateTime), a, b.Format(time.DateTime), b).Scan(&ofA, &ofB)
	return ofA * time.Second, ofB * time.Second, err
}
