package text

import (
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
)

// EventTime returns the event time of a record, in ms. For a tombstone, that is its timestamp.
func (t *Topic) EventTime(r *engine.Record) (_ int64, err error) {
	if t.timeOf == nil || r.Value == nil {
		return r.Time, nil
	}
	defer catch("TimedBy of topic "+t.Name, &err)
	key, err := t.Key.decodeNew(r.Key, r.Headers)
	if err != nil {
		return 0, err
	}
	value, err := t.Value.decodeNew(r.Value, r.Headers)
	if err != nil {
		return 0, err
	}
	return t.timeOf(key, value).UnixMilli(), nil
}

// decodeNew returns a pointer to the decoded value.
func (c *Codec) decodeNew(src []byte, headers []engine.Header) (any, error) {
	v, err := c.decode(src, headers)
	if err != nil {
		return nil, err
	}
	p := reflect.New(c.goType)
	p.Elem().Set(v)
	return p.Interface(), nil
}
