package jsonplan

import (
	"encoding/json/jsontext"
	"fmt"
	"reflect"
	"testing"
	"unsafe"
)

// below calls f with so many small frames on the stack.
//
//go:noinline
func below(frames int, f func()) {
	if frames > 0 {
		below(frames-1, f)
		return
	}
	f()
}

// decodeOnTheStack returns what it has decoded into a local variable, or the error or panic.
func decodeOnTheStack[T any](p *Plan, text []byte) (result any) {
	defer func() {
		if cause := recover(); cause != nil {
			result = cause
		}
	}()
	var v T
	if err := p.Decode(text, unsafe.Pointer(&v), Strict); err != nil {
		return err
	}
	return v
}

// atEachDepth lets the stack of a new goroutine grow, and so move, at each call of Decode in turn.
func atEachDepth[T any](t *testing.T, text string, want T) {
	t.Helper()
	p, results := Of(reflect.TypeFor[T]()), make(chan any)
	for frames := range 4096 {
		go below(frames, func() { results <- decodeOnTheStack[T](p, []byte(text)) })
		if got := <-results; !reflect.DeepEqual(got, want) {
			t.Errorf("%s below %d frames: got %s, want %v", text, frames, fmt.Sprint(got), want)
			return
		}
	}
}

func TestDecodeWhileTheStackMoves(t *testing.T) {
	type listed struct{ Items []int }
	type foreign struct{ Raw jsontext.Value }
	atEachDepth(t, `[1,2,3,4,5,6]`, []int{1, 2, 3, 4, 5, 6})
	atEachDepth(t, `{"Items":[1,2]}`, listed{[]int{1, 2}})
	atEachDepth(t, `{"Raw":1}`, foreign{jsontext.Value("1")})
}
