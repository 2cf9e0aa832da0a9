package operator

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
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

// Uncalled is an Init or a Close of a processor that kolk does not call.
type Uncalled struct{ Name, Problem, Remedy string }

// UncalledMethods takes the types of a processor and of its context. It finds none for an
// interface, whose values may have other methods.
func UncalledMethods(p, ctx reflect.Type) (all []Uncalled) {
	if p.Kind() == reflect.Interface {
		return nil
	}
	withAll, hint := p, ""
	if p.Kind() != reflect.Pointer {
		withAll, hint = reflect.PointerTo(p), " (with a pointer receiver, return a pointer)"
	}
	check := func(name, signature string, in ...reflect.Type) {
		_, has := withAll.MethodByName(name)
		m, _ := p.MethodByName(name)
		called := reflect.FuncOf(in, []reflect.Type{reflect.TypeFor[error]()}, false)
		if has && m.Type != called {
			all = append(all, Uncalled{name,
				fmt.Sprintf("its %s is never called, because %v has no method %s", name, p, signature),
				"give it this signature" + hint + ", or another name if kolk is not to call it"})
		}
	}
	check("Init", initSignature(ctx), p, ctx)
	check("Close", "Close() error", p)
	return all
}

// checkMethods does for the processor p what Build could not, because its declared type is an
// interface.
func checkMethods(t *engine.Context, n *graph.Node, p any, declared, ctx reflect.Type) error {
	if p == nil || declared.Kind() != reflect.Interface {
		return nil
	}
	for _, m := range UncalledMethods(reflect.TypeOf(p), ctx) {
		if t.Env().Plan.IsOneLog() {
			return errors.New(m.Problem + "; " + m.Remedy)
		}
		Advise(t, Mistake(n, m.Name, m.Problem, m.Remedy))
	}
	return nil
}
