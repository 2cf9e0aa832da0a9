package buffer

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state"
)

func unhex(t *testing.T, text string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Rows have the bytes that Kafka Streams writes.
func TestValueHasKafkaStreamsFormat(t *testing.T) {
	one, two := unhex(t, "0000000000000001"), unhex(t, "0000000000000002")
	for want, v := range map[string]Value{
		"000000000000000a 0000000000000000 00000002 696e 00000000 00000000 ffffffff ffffffff " +
			"00000008 0000000000000001 000000000000000a": {Time: 10, Topic: "in", New: one, Since: 10},
		"000000000000000c 0000000000000000 00000002 696e 00000000 00000000 00000008 0000000000000001 " +
			"fffffffe 00000008 0000000000000002 000000000000000c": {Time: 12, Topic: "in", Prior: one, Old: one, New: two,
			Since: 12},
		"0000000000000014 0000000000000000 00000002 696e 00000000 00000000 00000008 0000000000000001 " +
			"fffffffe ffffffff 0000000000000014": {Time: 20, Topic: "in", Prior: one, Old: one, Since: 20},
		"0000000000000001 0000000000000007 00000001 78 00000003 00000001 00000001 68 ffffffff " +
			"ffffffff 00000000 ffffffff 0000000000000002": {Time: 1, Offset: 7, Topic: "x", Partition: 3,
			Headers: []engine.Header{{Key: "h"}}, Old: []byte{}, Since: 2},
	} {
		b := v.Append(nil)
		if got := hex.EncodeToString(b); got != strings.ReplaceAll(want, " ", "") {
			t.Errorf("got %s, want %s", got, want)
		}
		back, err := ParseValue(b)
		if err != nil || fmt.Sprintf("%#v", back) != fmt.Sprintf("%#v", v) && fmt.Sprint(back) != fmt.Sprint(v) {
			t.Errorf("got %+v, want %+v, error %v", back, v, err)
		}
		for n := range b {
			if _, err := ParseValue(b[:n]); err == nil {
				t.Errorf("%d of %d bytes are read", n, len(b))
			}
		}
	}
}

// Rows of all versions can be read. A row marked as version 2 may have the format of version 3.
func TestOldValuesAreUpgraded(t *testing.T) {
	context := "0000000000000005 0000000000000009 00000001 78 00000002 00000000"
	change := "00000001 61 00000001 62" // old value a, new value b
	v3 := context + "00000001 70 00000001 61 00000001 62 0000000000000004"
	a, b, p := []byte("a"), []byte("b"), []byte("p")
	whole := Value{Time: 5, Offset: 9, Topic: "x", Partition: 2, Prior: p, Old: a, New: b, Since: 4}
	for _, c := range []struct {
		version byte
		value   string
		want    Value
	}{
		{0, "0000000000000004" + change,
			Value{Time: 50, Offset: 60, Topic: "log", Partition: 7, priorUnknown: true, Old: a, New: b, Since: 4}},
		{1, "0000000000000004" + context + "0000000a" + change,
			Value{Time: 5, Offset: 9, Topic: "x", Partition: 2, priorUnknown: true, Old: a, New: b, Since: 4}},
		{2, context + "0000000a" + change + "00000001 70 0000000000000004", whole},
		{2, v3, whole},
		{3, v3, whole},
	} {
		value := unhex(t, c.value)
		b, err := upgradeValue(state.Logged{Value: value, Version: c.version, At: 50, Offset: 60, Topic: "log", Partition: 7})
		if err != nil {
			t.Errorf("version %d: %v", c.version, err)
			continue
		}
		if got, err := ParseValue(b); err != nil || fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("version %d: got %+v, want %+v, error %v", c.version, got, c.want, err)
		}
		if _, err := upgradeValue(state.Logged{Value: value[:len(value)-1], Version: c.version}); err == nil {
			t.Errorf("version %d: a row that is cut is read", c.version)
		}
	}
	if _, err := upgradeValue(state.Logged{Version: 4}); err == nil || !strings.Contains(err.Error(), "version 4") {
		t.Errorf("error %v", err)
	}
}
