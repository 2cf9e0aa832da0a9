//go:build compiler

package lint

import (
	"fmt"
	"go/ast"
	"go/build/constraint"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// The rules for the packages in "The parts of a task" of package engine. Those for the engine that
// holds the parts are in partsengine_test.go, and those within package clocks in
// partsclocks_test.go.

const engineDir = "internal/engine"

// taskPart is a package below the engine that owns some of the state of a task.
type taskPart struct {
	name string
	main string // the type that a task holds
	// callsOut has each field of Config that holds a function or an interface, and each exported
	// interface. Every entry lets other code run in the middle of a method of the part.
	callsOut string
}

// taskParts are in the order of their imports: a part knows only those before it.
var taskParts = []taskPart{
	{"input", "Queues", ""},
	{"current", "Record", "Config.TopicID Config.Drain Config.Origin"},
	{"global", "Readers", "Config.Context Config.Now"},
	{"carried", "Facts", "Config.TopicID Config.Reading"},
	{"drops", "Counters", `Config.Wall Config.Partitions Config.Emit Config.Lateness
		Config.Dropped Config.Missed Config.DeadLettered`},
	{"stores", "Set", "Config.Context Config.Disk Config.Memory Config.Now Config.StreamTime"},
	{"inflight", "Calls", "Caller KeptCalls"},
	{"clocks", "Clocks", "Config.RoomForBookmarks Config.Wall Config.Yield"},
	{"readers", "Set", "Config.Wall Config.CheckWall Config.Partitions Config.CheckGrowth Reader"},
}

func (p taskPart) dir() string { return engineDir + "/" + p.name }

// partIn returns the index of the part in a directory, or -1.
func partIn(dir string) int {
	return slices.IndexFunc(taskParts, func(p taskPart) bool { return p.dir() == dir })
}

func isOfPart(o types.Object) bool { return o.Pkg() != nil && partIn(short(o.Pkg().Path())) >= 0 }

// importGraph has, for each directory, the packages that its production code imports.
type importGraph map[string][]string

func importsOf(s source) (dirs []string) {
	for _, spec := range s.ast.Imports {
		dirs = append(dirs, short(strings.Trim(spec.Path.Value, "\"`")))
	}
	return dirs
}

func importGraphOf(files []source) importGraph {
	g := make(importGraph)
	for _, s := range files {
		if !s.test() {
			g[s.dir()] = append(g[s.dir()], importsOf(s)...)
		}
	}
	return g
}

// forbidden names the imports of a file that are among dirs, or lead to one of them.
func (g importGraph) forbidden(s source, dirs ...string) (found []string) {
	seen := make(map[string]bool)
	var follow func(dir, chain string)
	follow = func(dir, chain string) {
		if seen[dir] {
			return
		}
		seen[dir] = true
		if slices.Contains(dirs, dir) {
			found = append(found, s.path+chain)
			return
		}
		for _, next := range g[dir] {
			follow(next, chain+", which imports "+next)
		}
	}
	for _, dir := range importsOf(s) {
		follow(dir, " imports "+dir)
	}
	return found
}

func importsAgainstOrder(files []source) (found []string) {
	g := importGraphOf(files)
	for _, s := range files {
		i := partIn(s.dir())
		if i < 0 || s.test() {
			continue
		}
		later := []string{engineDir}
		for _, p := range taskParts[i+1:] {
			later = append(later, p.dir())
		}
		found = append(found, g.forbidden(s, later...)...)
	}
	return found
}

func TestAPartImportsNeitherTheEngineNorALaterPart(t *testing.T) {
	for _, fault := range importsAgainstOrder(sources(t)) {
		t.Errorf("%s; a part knows only the parts before it", fault)
	}
}

func TestImportsAgainstTheOrderOfPartsAreFound(t *testing.T) {
	wantFaults(t, importsAgainstOrder([]source{
		importing(t, "", "internal/engine/drops/a.go", "internal/engine/carried"),
		importing(t, "", "internal/engine/drops/b.go", "internal/engine/stores"),
		importing(t, "", "internal/engine/inflight/c.go", "internal/between"),
		importing(t, "", "internal/between/d.go", "internal/engine"),
	}),
		"internal/engine/drops/b.go imports internal/engine/stores",
		"internal/engine/inflight/c.go imports internal/between, which imports internal/engine")
}

func heavyTests(files []source) (found []string) {
	g := importGraphOf(files)
	for _, s := range files {
		if partIn(s.dir()) < 0 || !s.test() {
			continue
		}
		found = append(found, g.forbidden(s, engineDir, "topology")...)
		if slices.ContainsFunc(s.lines[:s.set.Position(s.ast.Package).Line], constraint.IsGoBuild) {
			found = append(found, s.path+" has a build tag")
		}
	}
	return found
}

func TestTheTestsOfAPartNeedNoTaskNoTopologyAndNoTag(t *testing.T) {
	for _, fault := range heavyTests(sources(t)) {
		t.Errorf("%s; test the part by itself, or move the test to the engine", fault)
	}
}

func TestHeavyTestsOfAPartAreFound(t *testing.T) {
	const tag = "//go:build scenarios\n\n"
	wantFaults(t, heavyTests([]source{
		importing(t, "", "internal/engine/drops/a_test.go", "internal/engine/graph"),
		importing(t, "", "internal/engine/drops/b_test.go", "internal/engine"),
		importing(t, "", "internal/engine/drops/c_test.go", "internal/rig"),
		importing(t, tag, "internal/engine/drops/d_test.go", "internal/engine/graph"),
		importing(t, "", "internal/rig/rig.go", "topology"),
		importing(t, tag, "internal/engine/e_test.go", "topology"),
	}),
		"internal/engine/drops/b_test.go imports internal/engine",
		"internal/engine/drops/c_test.go imports internal/rig, which imports topology",
		"internal/engine/drops/d_test.go has a build tag")
}

// elementsOf returns the types that a pointer or a container holds.
func elementsOf(t types.Type) []types.Type {
	switch u := t.Underlying().(type) {
	case *types.Map:
		return []types.Type{u.Key(), u.Elem()}
	case interface{ Elem() types.Type }:
		return []types.Type{u.Elem()}
	}
	return nil
}

// fieldsBehind returns the fields of a type, and of all structs of its package that they lead to,
// each with a name for messages. It does not enter the types in except.
func fieldsBehind(root types.Object, except ...types.Object) map[*types.Var]string {
	fields := make(map[*types.Var]string)
	seen := make(map[types.Object]bool)
	var enter func(t types.Type, name string)
	enter = func(t types.Type, name string) {
		if n, ok := types.Unalias(t).(*types.Named); ok {
			for arg := range n.TypeArgs().Types() { // as in atomic.Pointer[T]
				enter(arg, name)
			}
			if o := n.Obj(); o.Pkg() != root.Pkg() || seen[o] || slices.Contains(except, types.Object(o)) {
				return
			}
			seen[n.Obj()] = true
			t, name = n.Origin(), nameInPackage(n.Obj())
		}
		if s, ok := t.Underlying().(*types.Struct); ok {
			for f := range s.Fields() {
				fields[f] = name + "." + f.Name()
				enter(f.Type(), fields[f])
			}
		}
		for _, element := range elementsOf(t) {
			enter(element, name)
		}
	}
	enter(root.Type(), "")
	return fields
}

func nameInPackage(o types.Object) string { return o.Pkg().Name() + "." + o.Name() }

// stateOf returns the fields that make up the state of a part. The Rec is left out, with what it
// points to, because operators read and write it for each record. So is input.Record, which a
// driver fills before the queues get it.
func stateOf(p *types.Package, except ...types.Object) map[*types.Var]string {
	part := taskParts[partIn(short(p.Path()))]
	fields := fieldsBehind(p.Scope().Lookup(part.main), except...)
	if shared, ok := map[string]string{"current": "Rec", "input": "Record"}[part.name]; ok {
		for f := range fieldsBehind(p.Scope().Lookup(shared)) {
			delete(fields, f)
		}
	}
	return fields
}

func exportedState(p *types.Package) (found []string) {
	for f, name := range stateOf(p, p.Scope().Lookup("Config")) {
		// An operator fills its Item, as it fills a Config. Nobody outside can name the unexported
		// types of clocks, so what they embed is out of reach.
		isOpen := p.Name() == "clocks" && (strings.HasPrefix(name, "clocks.Item.") || f.Embedded())
		if f.Exported() && !isOpen {
			found = append(found, name)
		}
	}
	slices.Sort(found)
	return found
}

func TestTheStateOfAPartHasNoExportedField(t *testing.T) {
	for _, p := range loadEngine(t).parts {
		// The queues hold plain values that the task hands in and gets back, such as records.
		if p.Name() == "input" {
			continue
		}
		if found := exportedState(p); len(found) > 0 {
			t.Errorf("the state of %s has exported fields, which others could write: %s", p.Name(), strings.Join(found, " "))
		}
	}
}

func TestExportedStateIsFound(t *testing.T) {
	p := madeUpPackages{}.add(t, "internal/engine/current", `
type Config struct{ Fine int }
type Rec struct{ Sender *Sender }
type Sender struct{ Fine int }
type Report struct{ Fine int }
type Record struct {
	Direct int
	config Config
	rec    Rec
	report func() Report
	next   *Record
	byKey  map[key][]*value
	boxed  box[inner]
	plain  struct{ Nested int }
	Embedded
}
type key struct{ InKey int }
type value struct{ InValue, fine int }
type box[T any] struct{ p *T }
type inner struct{ InBox int }
type Embedded struct{}`)
	wantFaults(t, exportedState(p.pkg), "current.Record.Direct", "current.Record.Embedded", "current.Record.plain.Nested",
		"current.inner.InBox", "current.key.InKey", "current.value.InValue")
}

// callsOutOf returns what taskPart.callsOut must list.
func callsOutOf(p *types.Package) (found []string) {
	seen := make(map[types.Type]bool) // on the way to the present field
	var enter func(t types.Type, name string)
	enter = func(t types.Type, name string) {
		if seen[t] {
			return
		}
		seen[t] = true
		defer delete(seen, t)
		switch u := t.Underlying().(type) {
		case *types.Signature, *types.Interface:
			found = append(found, name)
		case *types.Struct:
			for f := range u.Fields() {
				if f.Pkg() == p && (f.Exported() || f.Embedded()) {
					enter(f.Type(), name+"."+f.Name())
				}
			}
		}
		for _, element := range elementsOf(t) {
			enter(element, name)
		}
	}
	for _, name := range p.Scope().Names() {
		o, ok := p.Scope().Lookup(name).(*types.TypeName)
		if ok && o.Exported() && (name == "Config" || types.IsInterface(o.Type())) {
			enter(o.Type(), name)
		}
	}
	return found
}

// takesOwnConfig reports whether a part declares a Config, and an exported function or a method of
// its main type takes it.
func takesOwnConfig(p *types.Package, main string) bool {
	config, ok := p.Scope().Lookup("Config").(*types.TypeName)
	if !ok || config.IsAlias() {
		return false
	}
	var candidates []types.Object
	for _, name := range p.Scope().Names() {
		candidates = append(candidates, p.Scope().Lookup(name))
	}
	for m := range p.Scope().Lookup(main).Type().(*types.Named).Methods() {
		candidates = append(candidates, m)
	}
	return slices.ContainsFunc(candidates, func(o types.Object) bool {
		f, ok := o.(*types.Func)
		return ok && f.Exported() && slices.ContainsFunc(slices.Collect(f.Signature().Params().Variables()),
			func(v *types.Var) bool { return pointee(v.Type()) == config.Type() })
	})
}

func configFaults(p *types.Package, part taskPart) (found []string) {
	if !takesOwnConfig(p, part.main) {
		found = append(found, part.name+" takes no Config of its own")
	}
	has, known := callsOutOf(p), strings.Fields(part.callsOut)
	for _, name := range has {
		if !slices.Contains(known, name) {
			found = append(found, fmt.Sprintf("%s.%s is not listed", part.name, name))
		}
	}
	for _, name := range known {
		if !slices.Contains(has, name) {
			found = append(found, fmt.Sprintf("%s.%s is listed, but gone", part.name, name))
		}
	}
	return found
}

func TestAPartHasItsOwnConfigAndCallsOutOnlyAsListed(t *testing.T) {
	for i, p := range loadEngine(t).parts {
		for _, fault := range configFaults(p, taskParts[i]) {
			t.Errorf("%s; see taskParts in internal/testing/lint/parts_test.go", fault)
		}
	}
}

func TestNewCallbacksAndMissingConfigsAreFound(t *testing.T) {
	faults := func(callsOut, text string) []string {
		p := madeUpPackages{}.add(t, "internal/engine/stores", "type Set struct{}\n"+text)
		return configFaults(p.pkg, taskPart{"stores", "Set", callsOut})
	}
	wantFaults(t, faults("Config.Now Config.Old Known", `
type Config struct {
	Name      string
	Now, Wall hook
	Env       any
	More      *more
}
type hook func()
type more struct{ Hooks []func(); Next *more }
type Known interface{ M() }
type Fresh interface{ M() }
type private interface{ M() }
func (*Set) Open(Config) {}`),
		"stores.Config.Wall is not listed", "stores.Config.Env is not listed", "stores.Config.More.Hooks is not listed",
		"stores.Fresh is not listed", "stores.Config.Old is listed, but gone")
	for _, text := range []string{
		"func New(name string) {}",
		"type Config struct{}; func New(name string) {}",
		"type Env struct{}; type Config = Env; func New(Config) {}",
	} {
		wantFaults(t, faults("", text), "stores takes no Config of its own")
	}
}

// importing makes up a file that imports one package of the module.
func importing(t *testing.T, head, file, dir string) source {
	t.Helper()
	return parsed(t, file, fmt.Sprintf("%spackage p\nimport _ %q\n", head, module+"/"+dir))
}

// wantFaults compares what a rule has found with what it must find, in any order.
func wantFaults(t *testing.T, found []string, want ...string) {
	t.Helper()
	slices.Sort(found)
	slices.Sort(want)
	if !slices.Equal(found, want) {
		t.Errorf("found:\n%s\nwant:\n%s", strings.Join(found, "\n"), strings.Join(want, "\n"))
	}
}

// madeUpPackages are small packages that can import each other, by import path.
type madeUpPackages map[string]*types.Package

func (m madeUpPackages) Import(importPath string) (*types.Package, error) {
	if p, ok := m[importPath]; ok {
		return p, nil
	}
	return nil, fmt.Errorf("%s is not made up", importPath)
}

// add makes up a package that imports all earlier ones, and has them as its parts.
func (m madeUpPackages) add(t *testing.T, dir, text string) *typedPackage {
	t.Helper()
	head := "package " + path.Base(dir) + "; "
	for importPath := range m {
		head += fmt.Sprintf("import %q; ", importPath)
	}
	s := parsed(t, dir+"/p.go", head+text)
	p := typeCheck(t, dir, s.set, []*ast.File{s.ast}, m)
	p.parts = slices.Collect(maps.Values(m))
	m[p.pkg.Path()] = p.pkg
	return p
}
