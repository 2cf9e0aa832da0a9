package serde_test

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
)

type sale struct {
	Amount  int             `json:",omitzero"`
	OrderID *uint8          `json:",omitzero"`
	Größe   string          `json:",omitzero"`
	At      *time.Time      `json:",omitzero"`
	Took    time.Duration   `json:",omitzero"`
	Exact   int             `json:",omitzero,case:strict"`
	Loose   int             `json:",omitzero,case:ignore"`
	Parts   []sale          `json:",omitzero"`
	ByName  map[string]sale `json:",omitzero"`
	Buyer   *buyer          `json:",omitzero"`
	Raw     jsontext.Value  `json:",omitzero"`
}

type buyer struct{ Name string }

var (
	userValues = serde.Target{Topic: "in", Use: serde.Reads}
	userKeys   = serde.Target{Topic: "in", Use: serde.Reads, Key: true}
)

func wrapped(payload string) string { return `{"schema":{"type":"struct"},"payload": ` + payload + `}` }

// reads checks the value of a text, in Go's JSON. A want that begins with ! is a part of the error.
func reads[T any](t *testing.T, s serde.Serde[T], at serde.Target, text, want, wantNotice string) {
	t.Helper()
	var noticed string
	ctx := usertopic.WithNotices(t.Context(), func(n notice.Notice) { noticed += n.Problem + "; " + n.Remedy })
	s, err := serde.Bind(ctx, s, at)
	if err != nil {
		t.Fatal(err)
	}
	v, err := s.Decode([]byte(text))
	got, _ := serde.JSON[T]().Encode(nil, v)
	part, fails := strings.CutPrefix(want, "!")
	if fails != (err != nil) || fails && !strings.Contains(err.Error(), part) || !fails && string(got) != want {
		t.Errorf("%s: got %s, %v; want %s", text, got, err, want)
	}
	if (wantNotice == "") != (noticed == "") || !strings.Contains(noticed, wantNotice) {
		t.Errorf("%s: notice %q, want %q", text, noticed, wantNotice)
	}
}

var otherJSON = [][3]string{
	{`{"Amount":5,"more":1}`, `{"Amount":5}`},
	{`{}`, `{}`},
	{`{"Amount":0}`, `{}`},
	{`{"amount" : 5, "order_id": 7}`, `{"Amount":5,"OrderID":7}`},
	{`{"gr\u00f6\u00dfe":"L"}`, `{"Größe":"L"}`},
	{`{"amount":"x","Amount":5,"AMOUNT":6}`, `{"Amount":5}`},
	{`{"amount":5,"AMOUNT":6}`, `!"amount" and "AMOUNT" both match`},
	{`{"Amount":5,"Amount":6}`, `!duplicate`},
	{`{"exact":"x","loose":2.0}`, `{"Loose":2}`},
	{`{"parts":[{"amount":1.0}],"by-name":{"amount":{"AMOUNT":2e0}},"raw":{"amount":1.0}}`,
		`{"Parts":[{"Amount":1}],"ByName":{"amount":{"Amount":2}},"Raw":{"amount":1.0}}`},
	{`{"amount":"x","order_id":1}`, `!/Amount`},
	{`{"amount":"x","more":1}`, `{}`, "/Amount"},
	{`{"_amount":5,"OrderID":1}`, `{"OrderID":1}`},
	{`{"__amount":5,"amount":6,"_loose":7}`, `{"Amount":6,"Loose":7}`},
	{`{"amount":"x","OrderID":1}`, `{"OrderID":1}`, "case:strict"},
	{"\ufeff" + wrapped(`{"amount":5}`), `{"Amount":5}`},
	{`{"payload":{"Amount":5},"schema":null}`, `{"Amount":5}`},
	{wrapped(`null`), `!serde.Optional`},
	{`{"schema":"v1","payload":{"Amount":5}}`, `{}`, `["schema" "payload"], and serde_test.sale has ["Amount" "OrderID"`},
	{`{"Buyer":{"nom":"x"}}`, `{"Buyer":{"Name":""}}`, `["nom"], and serde_test.buyer has ["Name"]`},
	{`{"Parts":[{"more":1}]}`, `{"Parts":[{}]}`},
	{`{"Amount":1001.0,"OrderID":-0.0}`, `{"Amount":1001,"OrderID":0}`},
	{`{"Amount":-1.25E7}`, `{"Amount":-12500000}`},
	{`{"Amount":1.5}`, `!only if it is whole`},
	{`{"Amount":1.00000000000000000001}`, `!only if it is whole`},
	{`{"Amount":1e-999999999}`, `!only if it is whole`},
	{`{"Amount":9007199254740992.0}`, `!below 2^53`},
	{`{"OrderID":256.0}`, `!out of range`},
	{`{"Took":1000}`, `{"Took":1000}`},
	{`{"Took":90.0}`, `!nanoseconds`},
	{`{"at":"2024-03-05 10:15:00Z"}`, `{"At":"2024-03-05T10:15:00Z"}`},
	{`{"at":"2024-03-05T10:15:00"}`, `!serde.TimesIn`},
	{`{"At":"2024-03-05"}`, `!serde.TimesIn`},
	{`{"At":"2024-03-05 10:15:00 CST"}`, `!/At`},
	{`{"At":"2024-02-30 10:15:00Z"}`, `!/At`},
	{`{"At":1709633700}`, `!unit`},
	{`{"Amount":5,"cut":["\ud83d"],"\ud83d":1}`, `{"Amount":5}`},
	{`{"Größe":"\ud83d"}`, `!surrogate`},
	{`"{\"amount\":5}"`, `{"Amount":5}`},
	{`{"amount":5} x`, `!after top-level value`},
	{`{"parts":[{"amount":`, `!EOF`},
	{``, `!EOF`},
}

func TestJSONOfOtherLanguages(t *testing.T) {
	for _, use := range []serde.Use{serde.Reads, serde.Copies, serde.Unsaid} {
		for _, c := range otherJSON {
			reads(t, serde.JSON[sale](), serde.Target{Use: use}, c[0], c[1], c[2])
		}
	}
	reads(t, serde.JSON[struct{ ID, Id int }](), userValues, `{"id":1}`, `!matches both`, "")
	deep := strings.Repeat(`{"parts":[`, 2000) + `{"amount":1.0}` + strings.Repeat(`]}`, 2000)
	reads(t, serde.JSON[sale](), userValues, deep, `!100 levels`, "")
}

func TestTagsMatchOnlyInAnotherLetterCase(t *testing.T) {
	type tagged struct {
		ID   int `json:"id"`
		User int `json:"userId"`
	}
	type mixed struct {
		tagged
		ShopID int `json:",omitzero"`
	}
	for _, c := range [][3]string{
		{`{"_id":1,"userId":2}`, `{"id":0,"userId":2}`},
		{`{"_id":{"$oid":"a"},"ID":1.0,"USERID":2}`, `{"id":1,"userId":2}`},
		{`{"id":1,"user_id":2}`, `{"id":1,"userId":0}`, `"user_id" is not read`},
		{`{"ID":"of another kind of record"}`, `{"id":0,"userId":0}`, "case:strict"},
	} {
		reads(t, serde.JSON[tagged](), userValues, c[0], c[1], c[2])
		reads(t, serde.JSON[mixed](), userValues, c[0], c[1], c[2])
	}
	reads(t, serde.JSON[mixed](), userValues, `{"shop_id":3}`, `{"id":0,"userId":0,"ShopID":3}`, "")
	for _, text := range []string{`{"_id":1,"user_id":2}`, `{"_id":1.0,"user_id":2}`} {
		reads(t, serde.JSONWith[tagged](json.MatchCaseInsensitiveNames(true)), userValues, text, `{"id":1,"userId":2}`, "")
	}
}

func TestSpellingsOfTimes(t *testing.T) {
	for want, texts := range map[string][]string{
		"10:15:00Z": {"2024-03-05T10:15:00+0000", "2024-03-05t10:15:00z", "2024-03-05 10:15:00 UTC", "2024-03-05T10:15Z",
			"20240305T101500Z", "Tue, 05 Mar 2024 10:15:00 GMT"},
		"10:15:00.12+01:00": {"2024-03-05 10:15:00.120000+01:00", "2024-03-05 10:15:00,12+01", "2024-03-05 10:15:00.12 +0100 CET",
			"2024-03-05T10:15:00.12+01:00[Europe/Berlin]"},
		"10:15:00-03:30": {"2024-03-05 10:15:00 -0330", "Tue, 5 Mar 2024 10:15:00 -0330"},
	} {
		for _, text := range texts {
			reads(t, serde.JSON[time.Time](), userValues, `"`+text+`"`, `"2024-03-05T`+want+`"`, "")
			reads(t, serde.JSONWith[time.Time](serde.TimesIn(time.FixedZone("", 7200))), userValues, `"`+text+`"`, `"2024-03-05T`+want+`"`, "")
		}
	}
}

func TestOnlyTypesThatCannotReadTheWrapperAreUnwrapped(t *testing.T) {
	text := wrapped(`{"Name":"x"}`)
	reads(t, serde.JSON[*buyer](), userValues, text, `{"Name":"x"}`, "")
	reads(t, serde.JSON[map[string]string](), userValues, text, `{"Name":"x"}`, "")
	reads(t, serde.JSON[struct{ Payload buyer }](), userValues, text, `{"Payload":{"Name":"x"}}`, "")
	reads(t, serde.JSON[struct{ Schema struct{} }](), userValues, text, `{"Schema":{}}`, "")
	reads(t, serde.JSON[map[string]any](), userValues, text, `{"payload":{"Name":"x"},"schema":{"type":"struct"}}`, "")
}

func TestLogicalTypesOfConnectAreNamed(t *testing.T) {
	const decimal, micros = "org.apache.kafka.connect.data.Decimal", "io.debezium.time.MicroTime"
	flat := func(name, value string) string {
		return `{"schema":{"type":"struct","fields":[{"field":"c","name":"` + name + `"},{"field":"unread","name":"` + decimal +
			`"}]},"payload":{"c":` + value + `,"unread":"AQ=="}}`
	}
	text := serde.JSON[struct{ C string }]()
	reads(t, text, userValues, flat(decimal, `"MDk="`), `{"C":"MDk="}`, `the column "c" is `+decimal+";")
	reads(t, text, userValues, flat(decimal, `null`), `{"C":""}`, "debezium.JSON")
	reads(t, text, userValues, flat("io.debezium.time.ZonedTime", `"10:15:00Z"`), `{"C":"10:15:00Z"}`, "")
	reads(t, serde.JSON[struct{ C any }](), userValues, flat(decimal, `"MDk="`), `{"C":"MDk="}`, decimal)
	reads(t, serde.JSON[struct{ C []byte }](), userValues, flat(decimal, `"MDk="`), `{"C":"MDk="}`, "")
	reads(t, serde.JSON[struct{ C float64 }](), userValues, flat(decimal, `123.45`), `{"C":123.45}`, "")
	reads(t, serde.JSON[struct{ C float64 }](), userValues, flat(decimal, `"MDk="`), "!"+decimal, "")
	reads(t, serde.JSON[struct{ C int64 }](), userValues, flat(micros, `7`), `{"C":7}`, "")
	reads(t, serde.JSON[struct{ C time.Duration }](), userValues, flat(micros, `7`), `{"C":7}`, micros)
	reads(t, serde.JSON[struct{ C time.Time }](), userValues, flat("io.debezium.time.Date", `7`), "!debezium.JSON", "")
	reads(t, serde.JSON[[]string](), userValues, `{"schema":{"items":{"name":"`+decimal+`"}},"payload":["MDk="]}`, `["MDk="]`, decimal)
}

func TestAnUnreadMarkOfDeletesIsNamed(t *testing.T) {
	type marked struct {
		Deleted string `json:"__deleted"`
	}
	const text = `{"Name":"x","__deleted":"true"}`
	reads(t, serde.JSON[buyer](), userValues, text, `{"Name":"x"}`, "debezium.Rows")
	reads(t, serde.JSON[marked](), userValues, text, `{"__deleted":"true"}`, "")
}

func TestJSONInsideAString(t *testing.T) {
	const text = `"{\"name\":\"x\"}"`
	s := serde.JSON[buyer]()
	reads(t, s, userValues, text, `{"Name":"x"}`, "")
	reads(t, s, userValues, wrapped(text), `{"Name":"x"}`, "")
	reads(t, s, userKeys, text, `!JSON string`, "")
	reads(t, s, userValues, `"x"`, `!JSON string`, "")
	reads(t, serde.JSON[[]int](), userValues, `"[1]"`, `[1]`, "")
	reads(t, serde.JSON[string](), userValues, wrapped(text), text, "")
	converted := serde.Converted(s, serde.JSON[sale](), func(sale) buyer { return buyer{"old"} })
	reads(t, converted, userValues, text, `{"Name":"x"}`, "")
	wasText := serde.Converted(s, serde.JSON[string](), func(old string) buyer { return buyer{old} })
	reads(t, wasText, userValues, text, `{"Name":`+text+`}`, "")
}

func TestANoticeIsNotWordedForEachRecord(t *testing.T) {
	allocations := func(member string) float64 {
		s, err := serde.Bind(t.Context(), serde.JSON[buyer](), userValues)
		if err != nil {
			t.Fatal(err)
		}
		text, least := []byte(wrapped(`{"Name":"x","`+member+`":"false"}`)), 1e9
		for range 100 { // the race detector empties pools at random
			least = min(least, testing.AllocsPerRun(1, func() { _, _ = s.Decode(text) }))
		}
		return least
	}
	if marked, other := allocations("__deleted"), allocations("__another"); marked > other {
		t.Errorf("%v allocations with __deleted, %v with another member", marked, other)
	}
}

func TestTheSearchForLogicalTypesDoesNotRepeatItsWork(t *testing.T) {
	const n = 300
	s, err := serde.Bind(t.Context(), serde.JSON[struct{ C any }](), userValues)
	if err != nil {
		t.Fatal(err)
	}
	members := `"":0`
	for i := range n {
		members += fmt.Sprintf(`,"m%d":0`, i)
	}
	column, schemas := `{"field":"c","fields":[{}]}`, 0
	allocations := testing.AllocsPerRun(1, func() {
		schemas++ // one that was seen is not searched again
		if _, err := s.Decode(fmt.Appendf(nil, `{"schema":{"version":%d,"fields":[%s%s]},"payload":{"c":{%s}}}`,
			schemas, strings.Repeat(column+",", n), column, members)); err != nil {
			t.Error(err)
		}
	})
	if allocations > 50*n {
		t.Errorf("%v allocations for %d columns", allocations, n)
	}
}

func TestKeysKeepTheirValue(t *testing.T) {
	reads(t, serde.JSON[sale](), userKeys, `{"Amount":1,"order_id":2}`, `{"Amount":1}`, `the member "order_id"`)
	reads(t, serde.JSON[sale](), userKeys, `{"Amount":1.0,"order_id":2}`, `{"Amount":1}`, `the member "order_id"`)
	reads(t, serde.JSON[sale](), userKeys, `{"loose":1,"exact":2}`, `{"Loose":1}`, "")
	reads(t, serde.JSON[buyer](), userKeys, wrapped(`{"Name":"x"}`), `{"Name":""}`, `json:"payload"`)
	reads(t, serde.JSON[int](), userKeys, wrapped(`7`), `7`, "")
	type remedy struct {
		Payload struct {
			Name string `json:"name"`
		} `json:"payload"`
	}
	reads(t, serde.JSON[remedy](), userKeys, wrapped(`{"name":"x"}`), `{"payload":{"name":"x"}}`, "")
}

func TestOwnBytesAreReadStrictly(t *testing.T) {
	bound, _ := serde.Bind(t.Context(), serde.JSON[sale](), userValues)
	for _, s := range []serde.Serde[sale]{serde.JSON[sale](), bound, serde.JSONWith[sale](json.MatchCaseInsensitiveNames(true))} {
		reads(t, s, serde.Target{Use: serde.Owns}, `{"amount":5,"Took":7}`, `{"Took":7}`, "")
		reads(t, s, serde.Target{Use: serde.Owns}, wrapped(`{"Amount":5}`), `{}`, "")
	}
}

func TestComposedSerdesAreLenient(t *testing.T) {
	s := serde.JSON[buyer]()
	reads(t, serde.Optional(s), userValues, `{"name":"x"}`, `{"Name":"x"}`, "")
	reads(t, serde.Optional(s), userValues, wrapped(`null`), ``, "")
	reads(t, serde.Removed(s, "Age"), userValues, `{"name":"x"}`, `{"Name":"x"}`, "")
	list, _ := serde.List(serde.String()).Encode(nil, []string{`{"name":"x"}`})
	reads(t, serde.List(s), userValues, string(list), `[{"Name":"x"}]`, "")
	converted := serde.Converted(s, serde.JSON[sale](), func(s sale) buyer { return buyer{fmt.Sprint(s.Amount)} })
	reads(t, converted, userValues, wrapped(`{"name":"x"}`), `{"Name":"x"}`, "")
	reads(t, converted, userValues, `{"amount":5}`, `{"Name":"5"}`, "")
	type upper struct{ NAME string }
	converted = serde.Converted(s, serde.JSON[upper](), func(u upper) buyer { return buyer{"old " + u.NAME} })
	reads(t, converted, userValues, `{"NAME":"x"}`, `{"Name":"old x"}`, "")
}

func TestJSONWithOptions(t *testing.T) {
	seconds := json.WithUnmarshalers(json.UnmarshalFunc(func(b []byte, d *time.Duration) (err error) {
		*d, err = time.ParseDuration(string(b) + "s")
		return err
	}))
	reads(t, serde.JSONWith[sale](serde.TimesIn(time.FixedZone("", 3600)), seconds), userValues,
		`{"amount":1.0,"at":"2024-03-05 10:15:00","took":1.5,"parts":[{"at":null}]}`,
		`{"Amount":1,"At":"2024-03-05T10:15:00+01:00","Took":1500000000,"Parts":[{}]}`, "")
	reads(t, serde.JSONWith[sale](json.RejectUnknownMembers(true)), userValues, wrapped(`{"amount":1,"more":2}`), `!"more"`, "")
	reads(t, serde.JSONWith[sale](json.MatchCaseInsensitiveNames(false)), userValues, `{"amount":1,"Took":2}`, `{"Took":2}`, "")
	reads(t, serde.JSONWith[sale](json.MatchCaseInsensitiveNames(true)), userKeys, `{"amount":1}`, `{"Amount":1}`, "")
	reads(t, serde.JSONWith[sale](jsontext.AllowDuplicateNames(true)), userValues, `{"Amount":1,"amount":2}`, `{"Amount":1}`, "")
	for use, want := range map[serde.Use]string{serde.Writes: `"7"`, serde.Owns: `7`} {
		s, _ := serde.Bind(t.Context(), serde.JSONWith[int](json.StringifyNumbers(true)), serde.Target{Use: use})
		if got, err := s.Encode(nil, 7); string(got) != want {
			t.Errorf("use %d: %s, %v", use, got, err)
		}
	}
}

func copying(ctx context.Context) (context.Context, *usertopic.Repairs) {
	r := new(usertopic.Repairs)
	r.Wanted.Store(true)
	return usertopic.WithRepairs(ctx, r), r
}

// The value does not depend on whether bytes are copied, and a strict serde finds it in the copy.
func FuzzLenientJSON(f *testing.F) {
	for _, c := range otherJSON {
		f.Add([]byte(c[0]))
	}
	strict := serde.JSON[sale]()
	ctx, repairs := copying(f.Context())
	plain, _ := serde.Bind(f.Context(), strict, userValues)
	copier, _ := serde.Bind(ctx, strict, userValues)
	keys, _ := serde.Bind(f.Context(), strict, userKeys)
	f.Fuzz(func(t *testing.T, text []byte) {
		text = text[:min(len(text), 1000)] // within the limit of depth
		same := func(what string, s serde.Serde[sale], text []byte, want sale, wantErr error) {
			if got, err := s.Decode(text); (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(got, want) {
				t.Fatalf("%s %q: %+v, %v; want %+v, %v", what, text, got, err, want, wantErr)
			}
		}
		v, err := plain.Decode(text)
		same("with copies", copier, text, v, err)
		if copied, _ := repairs.Take(text); err == nil {
			same("the copy", strict, copied, v, nil)
		}
		if v, err := strict.Decode(text); err == nil {
			same("the key", keys, text, v, nil)
		}
	})
}

// "bare" is encoding/json/v2 alone. "copied" is a source whose bytes go on to a stream join.
func BenchmarkJSONDecode(b *testing.B) {
	type order struct {
		ID, Customer string
		Cents        int64
		At           time.Time
		Items        []buyer
	}
	const clean = `{"ID":"order-123456","Customer":"customer-4711","Cents":1999,"At":"2024-03-05T10:15:00Z",` +
		`"Items":[{"Name":"green tea"},{"Name":"tea pot"}]}`
	ctx, _ := copying(b.Context())
	bare := serde.Func(nil, func(src []byte) (v order, err error) { err = json.Unmarshal(src, &v); return v, err })
	for record, text := range map[string]string{"clean": clean, "more": `{"channel":"web","version":3,` + clean[1:],
		"tiny": `{"Cents":5}`, "upper": strings.ToUpper(clean), "wrapped": wrapped(clean),
		"float": strings.Replace(clean, "1999", "1999.0", 1)} {
		source, _ := serde.Bind(b.Context(), serde.JSON[order](), userValues)
		copied, _ := serde.Bind(ctx, serde.JSON[order](), userValues)
		for name, s := range map[string]serde.Serde[order]{"bare": bare, "store": serde.JSON[order](), "source": source, "copied": copied} {
			b.Run(record+"/"+name, func(b *testing.B) {
				src := []byte(text)
				for b.Loop() {
					if _, err := s.Decode(src); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

func ExampleJSONWith() {
	type Visit struct{ At time.Time }
	visits := serde.JSONWith[Visit](serde.TimesIn(time.UTC))
	fmt.Println(visits.Decode([]byte(`{"At":"2024-03-05 10:15:00"}`)))
	// Output: {2024-03-05 10:15:00 +0000 UTC} <nil>
}
