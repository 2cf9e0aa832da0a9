package topology

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// bindsOutput is binds for the sink n of the user. It also reports keys whose windows their serde
// does not write. Build does that, unless the serde may ask a registry, which is left to the start.
func (x *serdes) bindsOutput(n *node) func(context.Context, string) error {
	const remedy = "use window.KeySerde, or window.SessionKeySerde for sessions, or window.JSONKeySerde, which changes " +
		"the keys for the topic's readers; if keys without windows are meant, use WindowStream.ByKey"
	problem := fmt.Sprintf("the serde %s writes the same key for different windows, so readers cannot tell their "+
		"results apart, and compaction keeps only one of them", serde.Name(x.key.s))
	binds, isRefused := x.binds(serde.Writes), n.b.strict != nil
	if isRefused && x.key.s != nil && !x.key.typ.IsBinder(x.key.s) {
		if x.key.losesWindows(context.Background(), n.topic.Name) {
			n.fault(problem, remedy)
		}
		return binds
	}
	return func(ctx context.Context, topic string) error {
		if err := binds(ctx, topic); err != nil || !x.key.losesWindows(ctx, topic) {
			return err
		}
		if isRefused {
			return &state.Unbound{Topic: topic, Key: true, Err: errors.New(problem + "; " + remedy)}
		}
		usertopic.New(ctx, topic, true).Notice("windows", problem, remedy)
		return nil
	}
}

// losesWindows encodes one key in two windows. It compares the bytes, because the serde of an
// output need not decode. One that does not take the made-up key is not judged.
func (c anyCodec) losesWindows(ctx context.Context, topic string) (isLost bool) {
	key := reflect.New(c.typ.Of).Interface()
	defer func() { _ = recover() }() // the user's serde may never get a zero key otherwise
	if span.TailOf(c.s) > 0 || !span.SetWindow(key, 0, 0) {
		return false
	}
	s, err := c.typ.Bind(ctx, c.s, serde.Target{Topic: topic, Key: true, Use: serde.Writes})
	if err != nil {
		return false
	}
	var written [2][]byte
	// The windows differ in each field of a date, since a serde may write only some.
	for i, start := range []time.Time{time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC),
		time.Date(2012, 11, 22, 13, 47, 29, 5e8, time.UTC)} {
		span.SetWindow(key, start.UnixMilli(), start.Add(time.Hour).UnixMilli())
		if written[i], err = c.typ.Codec(s).Encode([]byte{}, key); err != nil || written[i] == nil {
			return false
		}
	}
	return bytes.Equal(written[0], written[1])
}
