package sqlsink

import (
	"database/sql"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/window"
)

func TestOnlyAMidnightEastOfUTCIsTheDayBefore(t *testing.T) {
	at := func(hour, zone int) time.Time {
		return time.Date(2026, 3, 1, hour, 0, 0, 0, time.FixedZone("", zone*3600))
	}
	isFound := func(c column, value any) bool {
		arg, err := c.argument(nil, value)
		if err != nil {
			t.Fatal(err)
		}
		_, ok := findMidnight(arg)
		return ok
	}
	start := func(from time.Time, length time.Duration) bool {
		return isFound(column{bound: windowed.Start}, new(window.Of("a", from, from.Add(length))))
	}
	for name, c := range map[string]struct{ got, want bool }{
		"Berlin":             {isFound(column{}, new(at(0, 1))), true},
		"a key of Upsert":    {isFound(column{isPlain: true}, new(at(0, 1))), true},
		"a Valuer":           {isFound(column{}, &sql.NullTime{Time: at(0, 1), Valid: true}), true},
		"an element":         {isFound(column{}, &[]time.Time{at(9, 1), at(0, 1)}), true},
		"UTC":                {isFound(column{}, new(at(0, 0))), false},
		"New York":           {isFound(column{}, new(at(0, -5))), false},
		"a night in Tokyo":   {isFound(column{}, new(at(3, 9))), false},
		"a day in Berlin":    {start(at(0, 1), 24*time.Hour), true},
		"a short day":        {start(at(0, 1), 23*time.Hour), true},
		"a week in Auckland": {start(at(0, 13), 7*24*time.Hour), true},
		"a day in UTC":       {start(at(0, 0), 24*time.Hour), false},
		"a day in Honolulu":  {start(at(0, -10), 24*time.Hour), false},
		"an hour":            {start(at(0, 1), time.Hour), false},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %t, want %t", name, c.got, c.want)
		}
	}
}
