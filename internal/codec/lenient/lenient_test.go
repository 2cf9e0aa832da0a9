package lenient

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/notice"
)

type (
	tagged struct {
		ID     int64     `json:"id"`
		UserID string    `json:"user_id"`
		At     time.Time `json:"at"`
		Next   *tagged   `json:"next"`
	}
	untagged struct {
		ID, UserID int64
		Next       []untagged
	}
	mixed struct {
		ID    string
		Next  *tagged
		Extra map[string]any `json:"extra"`
		At    struct {
			ID int64 `json:"id,case:ignore"`
			N  int64
		}
	}
)

func randomText(r *rand.Rand, depth int) string {
	pick := func(words string) string { w := strings.Fields(words); return w[r.IntN(len(w))] }
	switch n := r.IntN(12); {
	case depth == 0 || depth < 3 && n < 7:
		return pick(`1 1 null null 2.0 "a" "\ud83d" "2024-03-05T10:15:00Z" "20240305T101500Z"`)
	case n == 7:
		return "[" + randomText(r, depth-1) + "]"
	case n == 8:
		return `{"schema":null,"payload":` + randomText(r, depth-1) + "}"
	}
	members := make([]string, r.IntN(3))
	for i := range members {
		members[i] = `"` + pick("id ID _id user_id UserID userId at At next Next extra n other") + `":` +
			randomText(r, depth-1)
	}
	return "{" + strings.Join(members, ",") + "}"
}

func TestPlansChangeNoValueErrorRepairOrNotice(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		typ := []reflect.Type{reflect.TypeFor[tagged](), reflect.TypeFor[*untagged](), reflect.TypeFor[mixed]()}[r.IntN(3)]
		texts := []string{randomText(r, 3), randomText(r, 3), randomText(r, 3)}
		isKey, isCopied := r.IntN(5) == 0, r.IntN(2) == 0
		read := func(opts json.Options) (seen []any) {
			ctx := usertopic.WithNotices(context.Background(), func(n notice.Notice) { seen = append(seen, n.Problem) })
			var repairs usertopic.Repairs
			repairs.Wanted.Store(isCopied)
			reader := NewReader(typ, usertopic.New(ctx, "in", isKey), &repairs, opts)
			for _, text := range texts {
				v := reflect.New(typ).Interface()
				err := reader.Decode([]byte(text), v)
				strict, _ := repairs.Take([]byte(text))
				seen = append(seen, v, fmt.Sprint(err), string(strict))
			}
			return seen
		}
		// The option changes nothing, but plans do not know it, and so leave all to json/v2.
		if got, want := read(nil), read(jsontext.AllowInvalidUTF8(false)); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s as %v:\ngot  %+v\nwant %+v", texts, typ, got, want)
		}
	}
}

func TestPlansReadWholeFloatsAsRepairsDo(t *testing.T) {
	type numbers struct {
		Large int64
		Small int8
		Count *uint16
		Took  time.Duration
		ByID  map[int]int
	}
	read := func(text string, opts json.Options) string {
		var v numbers
		err := NewReader(reflect.TypeOf(v), usertopic.New(t.Context(), "in", false), nil, opts).Decode([]byte(text), &v)
		if err != nil {
			return err.Error()
		}
		written, _ := json.Marshal(v, Defaults)
		return string(written)
	}
	for number := range strings.FieldsSeq(`1.0 -1.000 0.0 -0.0 1. 1.05 1.0.0 1.0e2 1.0e-1 01.0 .0 -.0 127.0 128.0 -128.0
		65536.0 999999999999999.0 9007199254740991.0 9007199254740992.0 -9007199254740992.0`) {
		for _, form := range []string{
			`{"large":%s}`, `{"Small":%s }`, `{"count":%s}`, `{"Took":%s}`, `{"by_id":{"1":%s}}`, `{"ByID":{"%s":1}}`,
		} {
			text := fmt.Sprintf(form, number)
			if got, want := read(text, nil), read(text, jsontext.AllowInvalidUTF8(false)); got != want {
				t.Errorf("%s: got %s, want %s", text, got, want)
			}
		}
	}
}
