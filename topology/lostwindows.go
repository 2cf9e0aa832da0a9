package topology

import (
	"bytes"
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// bindsOutput is binds for a sink of the user. It also gives a notice if the keys have windows
// that their serde does not write.
func (x *serdes) bindsOutput() func(context.Context, string) error {
	binds := x.binds(serde.Writes)
	return func(ctx context.Context, topic string) error {
		err := binds(ctx, topic)
		if err == nil && x.key.losesWindows(ctx, topic) {
			usertopic.New(ctx, topic, true).Notice("windows",
				fmt.Sprintf("the serde %s writes the same key for different windows, so readers cannot tell their "+
					"results apart, and compaction keeps only one of them", serde.Name(x.key.s)),
				"use window.KeySerde, or window.SessionKeySerde for sessions, or window.JSONKeySerde, which changes the "+
					"keys for the topic's readers; if keys without windows are meant, use WindowStream.ByKey")
		}
		return err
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
