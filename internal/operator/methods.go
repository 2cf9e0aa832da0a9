package operator

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/processor"
)

// Init and Close of a processor are optional. So the compiler accepts any signature, and a method
// with a wrong one is never called.

// OtherInit says what is wrong if a processor of type p has an Init for the other kind of context
// than the type ctx. problem is empty if it has not.
func OtherInit(p, ctx reflect.Type) (problem, remedy string) {
	m, ok := p.MethodByName("Init")
	if !ok {
		return "", ""
	}
	for in := range m.Type.Ins() {
		if kind := contextKind(in); kind != "" && kind != contextKind(ctx) {
			return fmt.Sprintf("the Init of %v takes a *processor.%s, so it would never be called", p, kind),
				"write " + initSignature(ctx) + ", with the context that its Process takes"
		}
	}
	return "", ""
}

// contextKind returns Context or FixedKeyContext for a pointer to such a type, and else nothing.
func contextKind(t reflect.Type) string {
	if t.Kind() != reflect.Pointer || t.Elem().PkgPath() != reflect.TypeFor[processor.Closer]().PkgPath() {
		return ""
	}
	if name, _, _ := strings.Cut(t.Elem().Name(), "["); name == "Context" || name == "FixedKeyContext" {
		return name
	}
	return ""
}

func initSignature(ctx reflect.Type) string { return fmt.Sprintf("Init(ctx %v) error", ctx) }

// noticeUncalled sets a notice if a processor has an Init or a Close that kolk does not call. It
// looks at the value, because the declared type may be an interface.
func noticeUncalled(t *engine.Context, n *graph.Node, p any, ctx reflect.Type, callsInit bool) {
	all := reflect.TypeOf(p)
	if all == nil {
		return
	}
	hint := ""
	if all.Kind() != reflect.Pointer {
		all, hint = reflect.PointerTo(all), " (with a pointer receiver, return a pointer)"
	}
	report := func(name, signature string) {
		usertopic.Notice(t.Env().Context, notice.Notice{Kind: notice.UncalledMethod, Node: n.Name,
			Subject: fmt.Sprintf("%s of processor %s (%s)", name, n.Label(), n.Place),
			Problem: fmt.Sprintf("it is never called, because %T has no method %s", p, signature),
			Remedy:  "give it this signature" + hint + ", or another name if kolk is not to call it"})
	}
	if _, has := all.MethodByName("Init"); has && !callsInit {
		report("Init", initSignature(ctx))
	}
	_, callsClose := p.(processor.Closer)
	if _, has := all.MethodByName("Close"); has && !callsClose {
		report("Close", "Close() error")
	}
}
