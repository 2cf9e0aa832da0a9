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

func TestCopyOwnedSharesWhatIsOutsideTheRecord(t *testing.T) {
	type record struct {
		Own, Omitted *int
		Empty        map[string]int
		Nested       map[string]any
	}
	interned := new(1)
	nested := func() map[string]any { return map[string]any{"list": []*int{interned, new(2)}} }
	list := func(r *record) []*int { return r.Nested["list"].([]*int) }
	original, decoded := &record{new(3), new(4), map[string]int{}, nested()}, &record{Own: new(3), Nested: nested()}
	copied := original
	NewWalker(reflect.TypeOf(original)).CopyOwned(&copied, &decoded)
	if !reflect.DeepEqual(copied, original) || copied.Omitted != original.Omitted || list(copied)[0] != interned {
		t.Errorf("the copy is %+v, of %+v", copied, original)
	}
	copied.Empty["a"] = 1
	if copied.Own == original.Own || list(copied)[1] == list(original)[1] || len(original.Empty) > 0 {
		t.Error("the copy shares a part of the record")
	}
}

func TestFingerprintDoesNotReadALargeCatalogue(t *testing.T) {
	catalogue := make([]any, mostHashed+1)
	w := NewWalker(reflect.TypeOf(catalogue))
	before := w.Fingerprint(&catalogue)
	catalogue[0] = 1
	if w.Fingerprint(&catalogue) != before {
		t.Error("the elements were read")
	}
}
