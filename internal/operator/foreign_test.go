//go:build scenarios

package operator_test

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

var sink = &graph.Node{Name: "sink"}

func registration(left bool) operator.SubscriptionOptions[string, string, string] {
	return operator.SubscriptionOptions[string, string, string]{
		Topic: "asks", Sink: sink, Key: serde.String(), ForeignSerde: serde.String(),
		Hash:       operator.Digest[string, string]{Value: serde.String()},
		ForeignKey: func(_, v string) (string, bool) { return v[:1], v[0] != '-' },
		IsLeftJoin: left,
	}
}

// instructions returns the foreign keys and instructions of the subscriptions sent since the last
// call. For example, "A02" is instruction 2 (answer) for the foreign key A.
func (b *bench) instructions() string {
	var out []string
	for _, s := range b.sent {
		record, _, _ := strings.Cut(strings.TrimPrefix(s, "asks/"), "@")
		_, record, _ = strings.Cut(record, " ")
		key, value, _ := strings.Cut(record, "=")
		out = append(out, key+hex.EncodeToString([]byte(value[1:2])))
	}
	b.sent = nil
	return strings.Join(out, " ")
}

// For each change of a left row, the table has the subscriptions of an inner and of a left join.
func TestRegistrar(t *testing.T) {
	for _, c := range []struct {
		change, inner, left string
	}{
		{"k=>", "", ""},
		{"k=>A", "A03", "A02"},
		{"k=A>A2", "A03", "A02"},
		{"k=A>B", "A00 B02", "A00 B02"},
		{"k=A>-", "A01", "A00 02"},
		{"k=->A", "A03", "A02"},
		{"k=->-2", "", "02"},
		{"k=A>", "A01", "A00 02"},
		{"k=->", "", "02"}, // the row without a foreign key is deleted
	} {
		for i, want := range []string{c.inner, c.left} {
			b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
				s, err := operator.NewSubscriber(b.context(), b.node, registration(i == 1))
				if err != nil {
					t.Fatal(err)
				}
				return changes(s.Receive)
			})
			if err := b.send(c.change); err != nil {
				t.Fatal(err)
			}
			if got := b.instructions(); got != want {
				t.Errorf("%s, left %v: asked %q, want %q", c.change, i == 1, got, want)
			}
		}
	}
}

// Again subscribes unless the row surely has no partner.
func TestAskAgain(t *testing.T) {
	var gone []bool
	held := 0
	b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		s, err := operator.NewSubscriber(b.context(), b.node, registration(false))
		if err != nil {
			t.Fatal(err)
		}
		s.Hold = func(int64) { held++ }
		return events(func(r *engine.Rec, k, v string) {
			gone = append(gone, s.Resubscribe(r, k, operator.Row[string]{Value: v, Exists: v != ""}))
		})
	})
	if err := b.send("k=", "k=-", "k=A"); err != nil {
		t.Fatal(err)
	}
	if got := b.instructions(); got != "A02" || !gone[0] || !gone[1] || gone[2] || held != 1 {
		t.Errorf("asked %q, gone %v, %d holds", got, gone, held)
	}
}

func TestForeignJoinsThatCannotOpen(t *testing.T) {
	b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		return events(func(*engine.Rec, string, string) {})
	})
	if _, err := operator.Store[operator.SubscriptionRows](b.context(), "rows"); err == nil ||
		!strings.Contains(err.Error(), `"rows"`) {
		t.Errorf("got %v", err)
	}
	b.Env().Partitions = func(string) int32 { return 0 }
	if _, err := operator.NewSubscriber(b.context(), b.node, registration(false)); err == nil ||
		!strings.Contains(err.Error(), `"asks"`) {
		t.Errorf("got %v", err)
	}
	to := &operator.Responder[string]{Topic: "answers", Sink: sink, Value: serde.String()}
	if err := to.Open(b.context()); err == nil || !strings.Contains(err.Error(), `"answers"`) {
		t.Errorf("got %v", err)
	}
}

// encoded is a table in which every row has the same stored bytes.
type encoded string

func (e encoded) Encoded(string) ([]byte, bool) { return []byte(e), true }

// The hash is that of the stored bytes. They may differ from what the serde encodes now, if an
// older version of the program or a Java application wrote them.
func TestDigestOfStoredRows(t *testing.T) {
	hash := func(rows state.Encoder[string]) string {
		b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
			x := registration(false)
			x.Hash.Rows = rows
			s, err := operator.NewSubscriber(b.context(), b.node, x)
			if err != nil {
				t.Fatal(err)
			}
			return changes(s.Receive)
		})
		if err := b.send("k=>A"); err != nil {
			t.Fatal(err)
		}
		_, value, _ := strings.Cut(b.sent[0], "=")
		return hex.EncodeToString([]byte(value[2:18]))
	}
	if got := hash(nil); got != "fa79dbb0eb96db7831044d767f696750" {
		t.Errorf("the hash of A is %s", got)
	}
	if got := hash(encoded("hello")); got != "30bfb4f39919e764566aea857401d1c6" {
		t.Errorf("the hash of what is stored is %s", got)
	}
}
