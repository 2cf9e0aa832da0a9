package spelling

import (
	"encoding/json/jsontext"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/codec/shape"
)

// LastTime is the end of the year 9999, in ms. JSON can hold no later time.
const LastTime = 253402300799999

var timeShape = shape.Of(reflect.TypeFor[time.Time]())

// ParseTime reads a time of ISO 8601 with a zone, or ms since 1970.
func ParseTime(s string) (t time.Time, err error) {
	if ms, err := strconv.ParseInt(s, 10, 64); err == nil && 0 <= ms && ms <= LastTime {
		if ms >= 1e9 && ms < 1e10 {
			return t, fmt.Errorf("the time %d looks like seconds: write it in ms, or as 2026-01-31T12:00:00Z", ms)
		}
		return time.UnixMilli(ms).UTC(), nil
	}
	if t, err = time.Parse(time.RFC3339, s); err != nil {
		quoted, _ := jsontext.AppendQuote(nil, s)
		if t.UnmarshalJSON(lenient.Readable(timeShape, quoted)) != nil {
			return t, fmt.Errorf("%.60q is no time with a zone: write it as 2026-01-31T12:00:00Z, or in ms since 1970", s)
		}
	}
	return t.UTC(), nil
}

// millis is a bound of a window.
type millis int64

func (m millis) MarshalJSON() ([]byte, error) { return time.UnixMilli(int64(m)).UTC().MarshalJSON() }

func (m *millis) UnmarshalJSON(src []byte) error {
	t, err := ParseTime(Plain(src))
	*m = millis(t.UnixMilli())
	return err
}
