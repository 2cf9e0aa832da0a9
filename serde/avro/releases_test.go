package avro_test

import (
	"math/big"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
)

// keepsBytes checks that v is written as want, which begins with the last byte of the schema id.
func keepsBytes[T any](t *testing.T, s serde.Serde[T], at serde.Target, v T, want string) {
	t.Helper()
	s, want = bind(t, s, at), "\x00\x00\x00\x00"+want
	if got := encode(t, s, v); string(got) != want {
		t.Errorf("%+v: %q, want %q", at, got, want)
	}
	if got, err := s.Decode([]byte(want)); err != nil || !cmp.Equal(v, got, rats) {
		t.Errorf("%+v: %v, %v, want %v", at, got, err, v)
	}
}

func TestStateAndLegacyKeysKeepTheirBytes(t *testing.T) {
	type paid struct {
		At    time.Time
		Took  time.Duration
		Price *big.Rat `avro:",decimal(10,2)"`
	}
	v := paid{time.UnixMilli(1), 2 * time.Millisecond, big.NewRat(5, 4)}
	given := record("Paid", `{"name":"At","type":{"type":"string","connect.name":"io.debezium.time.ZonedTimestamp"}},`+
		`{"name":"Took","type":{"type":"long","connect.name":"io.debezium.time.MicroTime"}},{"name":"Price","type":"string"}`)
	v.At = v.At.In(time.FixedZone("", 3600))
	for _, at := range []serde.Target{{Use: serde.Owns}, {Use: serde.Owns, Key: true}, {Use: serde.Writes, Key: true}} {
		at.Topic = "t"
		empty := func() *registry.Registry {
			reg, _ := seed(t, "unused")
			if at.Use == serde.Writes {
				reg = reg.With(registry.LegacyEncoding())
			}
			return reg.With(registry.AutoRegister())
		}
		keepsBytes(t, avro.For[[]byte](empty()), at, []byte("hello"), "\x01\x0ahello")
		keepsBytes(t, avro.For[paid](empty()), at, v, "\x01\x02\x04\x02\x02\x7d")
		keepsBytes(t, avro.For[paid](empty(), registry.WithSchema(given)), at, v,
			"\x01\x3a1970-01-01T01:00:00.001+01:00\x80\x92\xf4\x01\x065/4")
	}
	keys[paid](t, given, registry.WithSchema(given)).writes(v, "1970-01-01T01:00:00.001+01:00", 2000, "5/4").
		changed(usertopic.KeyChange{Topic: "t", IsWritten: true})
}

// Versions that fit only now must not take the place of the one that keys were written with.
func TestKeysKeepTheirSchemaID(t *testing.T) {
	type key struct {
		ID string `avro:"id"`
	}
	reg, _ := seed(t, "t-key", record("Key", `{"name":"ID","type":"string"}`), record("a-b", idField),
		record("Key", `{"name":"id","type":"string","default":null}`), record("Key", idField))
	keepsBytes(t, avro.For[key](reg), serde.Target{Topic: "t", Key: true, Use: serde.Writes}, key{"x"}, "\x04\x02x")
}

func TestUnrelatedFieldsWithSimilarNamesAreNotRead(t *testing.T) {
	type user struct {
		ID     *int64 `avro:"id"`
		UserID *int64 `avro:"userId"`
		Rev    *int64
		Shop   string `avro:"shop"`
	}
	for _, other := range []string{`"_id","type":"long"`, `"user_id","type":"long"`, `"_rev","type":"long"`, `"ID","type":"string"`} {
		reg, _ := seed(t, "t-value", record("User", `{"name":`+other+`},`+shopField))
		s := bind(t, avro.For[user](reg), serde.Target{Topic: "t", Use: serde.Reads})
		if v, err := s.Decode([]byte("\x00\x00\x00\x00\x01\x00\x02x")); err != nil || v != (user{Shop: "x"}) {
			t.Errorf("%s: %+v, %v", other, v, err)
		}
	}
}

// The release stored no bytes for a time. A program that only asks whether a key is there was right.
func TestStoreOfTimesOfTheLastReleaseOpens(t *testing.T) {
	reg, _ := seed(t, "t-value", `{"type":"record","name":"Time","fields":[]}`)
	keepsBytes(t, avro.For[time.Time](reg), serde.Target{Topic: "t", Use: serde.Owns}, time.Time{}, "\x01")
}
