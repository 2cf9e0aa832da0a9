package deep

import (
	"io"
	"log/slog"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"sync"
	"testing"
	"time"
)

type walked struct {
	Next   *walked
	Any    map[string]any
	Bytes  []byte
	Array  [1]*int
	Amount *big.Int
	At     *time.Time
	tags   map[string]bool
}

func newWalked() *walked {
	v := &walked{Bytes: []byte("a"), Array: [1]*int{new(1)}, Amount: big.NewInt(5), At: new(time.Unix(1, 0)),
		tags: map[string]bool{"a": true}, Any: map[string]any{"list": []any{"a", 1.5}}}
	v.Next, v.Any["self"], v.Any["owner"] = v, v.Any, v
	return v
}

func TestChangeOfACopyShowsOnlyInItsOwnFingerprint(t *testing.T) {
	w := NewWalker(reflect.TypeFor[*walked]())
	for name, change := range map[string]func(*walked){
		"cycle":       func(v *walked) { v.Next.Next = nil },
		"interface":   func(v *walked) { v.Any["list"].([]any)[1] = math.NaN() },
		"delete":      func(v *walked) { delete(v.Any, "self") },
		"bytes":       func(v *walked) { v.Bytes[0]++ },
		"array":       func(v *walked) { *v.Array[0]++ },
		"big number":  func(v *walked) { v.Amount.SetInt64(6) },
		"time":        func(v *walked) { *v.At = v.At.Add(time.Second) },
		"private map": func(v *walked) { v.tags["a"] = false },
	} {
		original := newWalked()
		copied := original
		w.Copy(&copied)
		if !reflect.DeepEqual(copied, original) || copied.Next != copied {
			t.Fatal("the copy differs")
		}
		ofOriginal, ofCopy := w.Fingerprint(&original), w.Fingerprint(&copied)
		change(copied)
		if !reflect.DeepEqual(original, newWalked()) || w.Fingerprint(&original) != ofOriginal {
			t.Errorf("%s: the original has changed", name)
		}
		if after := w.Fingerprint(&copied); after == ofCopy || after != w.Fingerprint(&copied) {
			t.Errorf("%s: the fingerprint is the old one, or is not stable", name)
		}
	}
}

func TestCopySharesWhatIsNotData(t *testing.T) {
	type cache struct {
		sync.Mutex
		Rows map[string]int
	}
	w := NewWalker(reflect.TypeFor[any]())
	for _, original := range []any{nil, io.EOF, time.Local, time.Now(), slog.Default(), reflect.TypeFor[int](),
		netip.MustParseAddr("::1"), new(cache), make(chan int)} {
		copied := original
		w.Copy(&copied)
		if copied != original || w.Fingerprint(&copied) != w.Fingerprint(&original) {
			t.Errorf("%T was copied", original)
		}
	}
}
