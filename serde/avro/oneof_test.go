package avro_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

type (
	opened struct {
		ID   string `avro:"id"`
		Shop string `avro:"shop,default=web"`
	}
	closed struct {
		ID string `avro:"id"`
	}
	happening struct {
		Opened *opened `avro:",type-alias=com.example.Opened,type-alias=com.example.Begun"`
		Closed *closed `avro:",type-alias=com.example.Closed"`
	}
)

var (
	readsT  = serde.Target{Topic: "t", Use: serde.Reads}
	writesT = serde.Target{Topic: "t", Use: serde.Writes}
	ownsT   = serde.Target{Topic: "t", Use: serde.Owns}
)

// happenings returns a registry in which other programs have registered their types.
func happenings(prefix string) (*registry.Registry, *srfake.Registry) {
	reg, fake := registrytest.New()
	for i, s := range []struct {
		name    string
		version int
		fields  string
	}{
		{"Opened", 1, idField}, {"Opened", 2, idField + "," + shopField}, {"Closed", 1, idField},
		{"Begun", 1, idField}, {"Lost", 1, idField},
	} {
		fake.SeedSchema(prefix+"com.example."+s.name, s.version, i+1, sr.Schema{Schema: record(s.name, s.fields)})
	}
	fake.SeedSchema(prefix+"billing.Closed", 1, 6,
		sr.Schema{Schema: strings.Replace(record("Closed", idField), "com.example", "billing", 1)})
	return reg, fake
}

func withID(id byte, parts ...any) []byte {
	b := framed(parts...)
	b[4] = id
	return b
}

func decodesTo[T any](t *testing.T, s serde.Serde[T], src []byte, want T) {
	t.Helper()
	if got, err := s.Decode(src); err != nil || !cmp.Equal(want, got) {
		t.Errorf("%q: %v: %s", src, err, cmp.Diff(want, got))
	}
}

func failsWith(t *testing.T, want string) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestEachTypeOfOneOfHasItsSubject(t *testing.T) {
	for prefix, naming := range map[string]registry.Option{"": registry.ByRecord(), "t-": registry.ByTopicAndRecord()} {
		reg, _ := happenings(prefix)
		s := avro.OneOf[happening](reg, naming)
		in, out := bind(t, s, readsT), bind(t, s, writesT)
		for src, v := range map[string]happening{
			string(withID(2, "a", "bonn")): {Opened: &opened{"a", "bonn"}}, string(withID(3, "a")): {Closed: &closed{"a"}},
		} {
			decodesTo(t, in, []byte(src), v)
			if got, err := out.Encode([]byte("x"), v); err != nil || string(got) != "x"+src {
				t.Errorf("wrote %q, %v, want %q after x", got, err, src)
			}
		}
		decodesTo(t, in, withID(1, "a"), happening{Opened: &opened{"a", "web"}})
		decodesTo(t, in, withID(4, "a"), happening{Opened: &opened{"a", "web"}})
		failsWith(t, "the record is a com.example.Lost,")(in.Decode(withID(5, "a")))
		failsWith(t, "a billing.Closed, for which there is no field: add one")(in.Decode(withID(6, "a")))
		type (
			ignored  struct{}
			ignoring struct{ Lost, Closed *ignored }
		)
		decodesTo(t, bind(t, avro.OneOf[ignoring](reg, naming), readsT), withID(5, "a"), ignoring{Lost: &ignored{}})
		failsWith(t, "no field of avro_test.happening is set: set exactly one")(out.Encode(nil, happening{}))
		failsWith(t, "fields Opened and Closed of avro_test.happening are set: set exactly one")(
			out.Encode(nil, happening{&opened{}, &closed{}}))
	}
}

func TestOneOfChecksEachTypeAtTheStart(t *testing.T) {
	reg, fake := happenings("")
	s := avro.OneOf[happening](reg, registry.ByRecord())
	fake.SeedSchema("com.example.Closed", 2, 7, sr.Schema{Schema: record("Closed", field("id", `"long"`))})
	failsWith(t, "version 2 of subject com.example.Closed: field Closed.id")(serde.Bind(t.Context(), s, readsT))

	reg, fake = registrytest.New()
	fake.SeedSchema("com.example.Opened", 1, 1, sr.Schema{Schema: record("Opened", idField+","+shopField)})
	s = avro.OneOf[happening](reg, registry.ByRecord())
	failsWith(t, "subject com.example.Closed: the schema is not registered")(serde.Bind(t.Context(), s, writesT))
	producer := bind(t, s, serde.Target{Topic: "t"}) // it may only send some of the types
	encode(t, producer, happening{Opened: &opened{}})
	failsWith(t, "is not registered")(producer.Encode(nil, happening{Closed: &closed{}}))

	failsWith(t, "would share the subject t-value")(serde.Bind(t.Context(), avro.OneOf[happening](reg), readsT))
	failsWith(t, "only for values")(serde.Bind(t.Context(), s, serde.Target{Topic: "t", Key: true}))
	failsWith(t, "field ID of avro_test.closed does not fit")(serde.Bind(t.Context(), avro.OneOf[closed](reg), readsT))
}

func TestOneOfRegistersEachTypeUnderItsFullName(t *testing.T) {
	type (
		moved struct {
			From, To address
			Before   *moved
		}
		sent  struct{ To address }
		event struct {
			Moved *moved `avro:",type-alias=shop.Moved"`
			Sent  *sent  `avro:",type-alias=post.Mailed"`
			Event *closed
		}
	)
	reg, fake := registrytest.New()
	s := avro.OneOf[*event](reg, registry.ByTopicAndRecord(), registry.AutoRegister())
	for _, at := range []serde.Target{writesT, ownsT} {
		b := bind(t, s, at)
		for _, v := range []*event{
			{Moved: &moved{To: address{"Elm", "1"}, Before: &moved{}}}, {Sent: &sent{address{"Oak", "2"}}}, {Event: &closed{"a"}},
		} {
			decodesTo(t, b, encode(t, b, v), v)
		}
		if got := encode(t, b, nil); got != nil {
			t.Errorf("a nil pointer is written as %q", got)
		}
	}
	for subject, want := range map[string]string{
		"t-shop.Moved": `"name":"Moved","namespace":"shop"`, "t-post.Mailed": `"name":"Mailed","namespace":"post"`,
		"t-Event": `"name":"Event"`,
	} {
		if got, _ := fake.GetSchema(subject, 1); !strings.Contains(got.Schema.Schema, want) {
			t.Errorf("subject %s has %q, want %s", subject, got.Schema.Schema, want)
		}
	}
}

func TestOneOfTakesTheSchemasOfItsTypes(t *testing.T) {
	type event struct {
		Closed *closed
		Noted  *row[any]
	}
	given := "[" + record("Noted", field("v", `["long","string"]`)) + "," + record("Closed", idField) + "]"
	reg, fake := happenings("")
	s := avro.OneOf[event](reg, registry.ByRecord(), registry.AutoRegister(), registry.WithSchema(given))
	if got := encode(t, bind(t, s, writesT), event{Closed: &closed{"a"}}); string(got) != string(withID(3, "a")) {
		t.Errorf("wrote %q", got)
	}
	if _, ok := fake.GetSchema("com.example.Noted", 1); !ok {
		t.Error("com.example.Noted is not registered")
	}
	for _, at := range []serde.Target{writesT, ownsT} {
		b, v := bind(t, s, at), event{Noted: &row[any]{"x"}}
		decodesTo(t, b, encode(t, b, v), v)
	}
}

func TestStateOfOneOfOutlivesAChangeOfItsTypes(t *testing.T) {
	type fewer struct{ Closed *closed }
	reg, _ := happenings("")
	was := encode(t, bind(t, avro.For[fewer](reg), ownsT), fewer{&closed{"a"}})
	next := bind(t, avro.OneOf[happening](reg), ownsT)
	decodesTo(t, next, was, happening{Closed: &closed{"a"}})
	decodesTo(t, next, withID(3, "a"), happening{Closed: &closed{"a"}}) // from a source that is the changelog
	failsWith(t, "no field of avro_test.happening is set: set exactly one")(next.Encode(nil, happening{}))

	var notices string
	ctx := usertopic.WithNotices(t.Context(), func(n notice.Notice) { notices += n.Problem })
	back, err := serde.Bind(ctx, avro.OneOf[fewer](reg), ownsT)
	if err != nil || !strings.Contains(notices, "com.example.Opened") {
		t.Fatalf("the build with fewer types: %v, notices %q", err, notices)
	}
	decodesTo(t, back, encode(t, next, happening{Closed: &closed{"b"}}), fewer{&closed{"b"}})
	failsWith(t, "the record is a com.example.Opened,")(back.Decode(encode(t, next, happening{Opened: &opened{}})))

	type renamed struct {
		Ended *closed `avro:",type-alias=com.example.Closed,type-alias=Closed"`
	}
	decodesTo(t, bind(t, avro.OneOf[renamed](reg), ownsT), was, renamed{&closed{"a"}})

	other := serde.Target{Topic: "other", Use: serde.Owns}
	bind(t, avro.For[address](reg), other)
	failsWith(t, "the record is a address,")(serde.Bind(t.Context(), avro.OneOf[happening](reg), other))
}

func TestForWritesAStructOfEventsAsOneRecord(t *testing.T) {
	reg, fake := registrytest.New()
	s := bind(t, avro.For[happening](reg, registry.ByTopicAndRecord(), registry.AutoRegister()), writesT)
	got := encode(t, s, happening{Closed: &closed{"a"}})
	if _, ok := fake.GetSchema("t-happening", 1); !ok || string(got) != string(framed(0, 1, "a")) {
		t.Errorf("wrote %q; subject t-happening exists: %t", got, ok)
	}
}

func TestTypeAliasesOfOneOfMayBeAList(t *testing.T) {
	type event struct {
		Opened *opened `avro:",type-alias=[com.example.Opened,x.Y,com.example.Begun],alias=[Lost,com.example.Lost]"`
	}
	reg, _ := happenings("")
	s := bind(t, avro.OneOf[event](reg, registry.ByRecord()), writesT)
	decodesTo(t, s, withID(4, "a"), event{&opened{"a", "web"}})
	failsWith(t, "the record is a com.example.Lost,")(s.Decode(withID(5, "a")))
	if got := encode(t, s, event{&opened{"a", "bonn"}}); string(got) != string(withID(2, "a", "bonn")) {
		t.Errorf("wrote %q", got)
	}
}

func TestStoredRowOfOneOfKeepsItsType(t *testing.T) {
	type (
		other closed
		first struct {
			Created *closed `avro:",type-alias=shop.Created"`
			Deleted *other  `avro:",type-alias=shop.Deleted"`
		}
		reordered struct {
			Deleted *other  `avro:",type-alias=shop.Deleted"`
			Created *closed `avro:",type-alias=shop.Created"`
		}
		moved struct {
			Created *closed `avro:",type-alias=shop.CreatedV2"`
			Old     *other  `avro:",type-alias=shop.Created"`
		}
		replaced struct {
			Created *closed `avro:",type-alias=shop.CreatedV2"`
			Deleted *other  `avro:",type-alias=shop.Deleted"`
		}
		unrelated struct {
			Created *closed `avro:",type-alias=post.Created"`
		}
	)
	reg, _ := registrytest.New()
	old := bind(t, avro.OneOf[first](reg), ownsT)
	created, deleted := encode(t, old, first{Created: &closed{"a"}}), encode(t, old, first{Deleted: &other{"b"}})
	for _, src := range [][]byte{framed(), framed(0, 0), framed(0, 2, "a"), framed(1, "a", 1, "b")} {
		failsWith(t, "exactly one event")(old.Decode(src))
	}

	turned := bind(t, avro.OneOf[reordered](reg), ownsT)
	decodesTo(t, turned, created, reordered{Created: &closed{"a"}})
	decodesTo(t, turned, deleted, reordered{Deleted: &other{"b"}})
	decodesTo(t, old, encode(t, turned, reordered{Created: &closed{"c"}}), first{Created: &closed{"c"}})

	failsWith(t, "the record is a shop.Created,")(serde.Bind(t.Context(), avro.OneOf[unrelated](reg), ownsT))

	next := bind(t, avro.OneOf[replaced](reg), ownsT) // its schema has the bytes of the first one
	failsWith(t, "the record is a shop.Created,")(next.Decode(created))
	v2 := encode(t, next, replaced{Created: &closed{"d"}})
	failsWith(t, "the record is a shop.CreatedV2,")(old.Decode(v2))

	both := bind(t, avro.OneOf[moved](reg), ownsT)
	decodesTo(t, both, created, moved{Old: &other{"a"}})
	decodesTo(t, both, v2, moved{Created: &closed{"d"}})
}

func TestTypeOfOneOfChangesInAChangelog(t *testing.T) {
	type (
		before struct{ Opened *closed }
		after  struct{ Opened *opened }
		unfit  struct{ Opened *row[int64] }
	)
	reg, _ := registrytest.New()
	old := bind(t, avro.OneOf[before](reg), ownsT)
	next := bind(t, avro.OneOf[after](reg), ownsT)
	decodesTo(t, next, encode(t, old, before{&closed{"a"}}), after{&opened{"a", "web"}})
	row := encode(t, next, after{&opened{"b", "bonn"}})
	decodesTo(t, next, row, after{&opened{"b", "bonn"}})
	decodesTo(t, old, row, before{&closed{"b"}})
	failsWith(t, "field Opened.v")(serde.Bind(t.Context(), avro.OneOf[unfit](reg), ownsT))
}

func TestFieldsOfOneOfCannotShareAType(t *testing.T) {
	type (
		oneAlias struct {
			Closed  *closed `avro:",type-alias=shop.Closed"`
			Updated *closed
		}
		twoAliases struct {
			Closed  *closed `avro:",type-alias=shop.Closed"`
			Updated *closed `avro:",type-alias=shop.Updated"`
		}
		sameAlias struct {
			Closed  *closed `avro:",type-alias=shop.Closed"`
			Updated *opened `avro:",type-alias=shop.Closed"`
		}
	)
	reg, _ := registrytest.New()
	needsGoType := failsWith(t, "fields Closed and Updated have the same Go type, and a type-alias needs its own: "+
		"declare one for Updated, as in `type Updated Order`")
	needsGoType(serde.Bind(t.Context(), avro.OneOf[oneAlias](reg), ownsT))
	needsGoType(serde.Bind(t.Context(), avro.OneOf[twoAliases](reg), ownsT))
	failsWith(t, "shares the type shop.Closed with another field: give it its own type-alias")(
		serde.Bind(t.Context(), avro.OneOf[sameAlias](reg), ownsT))
}

func TestOneOfNamesAForgottenComma(t *testing.T) {
	type event struct {
		Paid *closed `avro:"type-alias=shop.Paid"`
	}
	reg, _ := registrytest.New()
	failsWith(t, "field Paid lacks a comma: write `avro:\",type-alias=shop.Paid\"`")(
		serde.Bind(t.Context(), avro.OneOf[event](reg), ownsT))
}

func TestForSuggestsOneOfOnlyForAStructOfEvents(t *testing.T) {
	reg, _ := happenings("")
	var remedies string
	ctx := usertopic.WithNotices(t.Context(), func(n notice.Notice) { remedies += n.Remedy })
	events, err := serde.Bind(ctx, avro.For[happening](reg), readsT)
	if err != nil {
		t.Fatal(err)
	}
	if decodesTo(t, events, withID(3, "a"), happening{}); !strings.Contains(remedies, "use avro.OneOf") {
		t.Errorf("the remedy for a struct of events is %q", remedies)
	}

	type plain struct{ Note *string }
	remedies = ""
	notes, err := serde.Bind(ctx, avro.For[plain](reg), readsT)
	if err != nil {
		t.Fatal(err)
	}
	if decodesTo(t, notes, withID(3, "a"), plain{}); !strings.HasPrefix(remedies, "put the names") {
		t.Errorf("the remedy for another struct is %q", remedies)
	}
}

type (
	tree struct {
		Leaf   *closed
		Branch *branch
	}
	branch struct{ Parts []tree }
)

func TestTypeOfOneOfMayContainItsStruct(t *testing.T) {
	reg, _ := registrytest.New()
	s, v := bind(t, avro.OneOf[tree](reg), ownsT), tree{Branch: &branch{[]tree{{Leaf: &closed{"a"}}}}}
	decodesTo(t, s, encode(t, s, v), v)
}

func TestOneOfOnlyRegistersWhatIsWritten(t *testing.T) {
	type ignored struct{}
	type event struct {
		Lost  *ignored `avro:",type-alias=com.example.Lost"`
		Noted *closed  `avro:",type-alias=com.example.Noted"`
	}
	for _, use := range []serde.Use{serde.Reads, serde.Copies, serde.Unsaid} {
		reg, fake := happenings("")
		ctx, cancel := context.WithCancel(t.Context())
		s, err := serde.Bind(ctx, avro.OneOf[event](reg, registry.ByRecord(), registry.AutoRegister()),
			serde.Target{Topic: "t", Use: use})
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		decodesTo(t, s, withID(5, "a"), event{Lost: &ignored{}})
		if _, ok := fake.GetSchema("com.example.Noted", 1); ok {
			t.Errorf("use %d: a type is registered before it is written", use)
		}
		if v := (event{Noted: &closed{"a"}}); use == serde.Unsaid {
			decodesTo(t, s, encode(t, s, v), v)
		}
		if got, ok := fake.GetSchema("com.example.Lost", 2); ok {
			t.Errorf("use %d: the producer's subject has got %s", use, got.Schema.Schema)
		}
	}
}

func TestOneOfNamesAUnionOfReferences(t *testing.T) {
	reg, fake := happenings("")
	fake.SeedSchema("t-value", 1, 7, sr.Schema{Schema: `["com.example.Opened","com.example.Closed"]`,
		References: []sr.SchemaReference{
			{Name: "com.example.Opened", Subject: "com.example.Opened", Version: 2},
			{Name: "com.example.Closed", Subject: "com.example.Closed", Version: 1}}})
	src := withID(7, 1, "a")
	namesUnion := failsWith(t, "the schema is a union of types, and OneOf needs a schema for each type: use avro.For")
	namesUnion(bind(t, avro.OneOf[happening](reg, registry.ByRecord()), readsT).Decode(src))
	namesUnion(serde.Bind(t.Context(), avro.OneOf[happening](reg), readsT))
	namesUnion(serde.Bind(t.Context(), avro.OneOf[happening](reg), writesT))

	advised, v := avro.For[happening](reg), happening{Closed: &closed{"a"}}
	decodesTo(t, bind(t, advised, readsT), src, v)
	if got := encode(t, bind(t, advised, writesT), v); string(got) != string(src) {
		t.Errorf("For wrote %q, want %q", got, src)
	}
}
