package jsonplan

import (
	"log/slog"
	"reflect"
	"testing"
)

// A store encodes each write of a type that may lose fields. An enum must not cost that.
func TestOnlySkippedFieldsAreLost(t *testing.T) {
	type skips struct {
		Level   slog.Level
		Skipped int `json:"-"`
	}
	for value, want := range map[any]bool{
		struct{ N int }{}:            false,
		struct{ ID [16]byte }{}:      false,
		slog.LevelInfo:               false,
		struct{ Level slog.Level }{}: false,
		skips{}:                      true,
		struct{ Inner [1]skips }{}:   true,
	} {
		if got := Of(reflect.TypeOf(value)).MayLoseFields(); got != want {
			t.Errorf("%T: %t, want %t", value, got, want)
		}
	}
}
