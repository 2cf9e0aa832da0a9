//go:build compiler

package lint

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The rules for how package engine uses the parts of a task: see parts_test.go.

// typedPackage is the production code of a package, with its types.
type typedPackage struct {
	pkg   *types.Package
	set   *token.FileSet
	files []*ast.File
	info  *types.Info
	parts []*types.Package
}

func typeCheck(t *testing.T, dir string, set *token.FileSet, files []*ast.File, from types.Importer) *typedPackage {
	t.Helper()
	info := &types.Info{
		Types: make(map[ast.Expr]types.TypeAndValue),
		Defs:  make(map[*ast.Ident]types.Object),
		Uses:  make(map[*ast.Ident]types.Object),
	}
	config := types.Config{Importer: from}
	pkg, err := config.Check(module+"/"+dir, set, files, info)
	if err != nil {
		t.Fatal(err)
	}
	return &typedPackage{pkg: pkg, set: set, files: files, info: info}
}

var loaded = make(map[string]*typedPackage)

func loadEngine(t *testing.T) *typedPackage { return loadTyped(t, engineDir) }

// loadTyped checks the types of the engine or one of its parts, once. Its imports come from export
// data, and its parts are in the order of taskParts.
func loadTyped(t *testing.T, dir string) *typedPackage {
	t.Helper()
	if loaded[dir] != nil {
		return loaded[dir]
	}
	const format = `{{.ImportPath}}|{{.Export}}|{{join .GoFiles " "}}`
	cmd := exec.Command("go", "list", "-export", "-deps", "-f", format, "./"+engineDir)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	exports, names := make(map[string]string), make(map[string][]string)
	for line := range strings.Lines(string(out)) {
		f := strings.Split(line, "|")
		exports[f[0]], names[short(f[0])] = f[1], strings.Fields(f[2])
	}
	set := token.NewFileSet()
	var files []*ast.File
	for _, name := range names[dir] {
		f, err := parser.ParseFile(set, dir+"/"+name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	from := importer.ForCompiler(set, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	e := typeCheck(t, dir, set, files, from)
	for _, part := range taskParts {
		p, err := from.Import(module + "/" + part.dir())
		if err != nil {
			t.Fatal(err)
		}
		if p.Scope().Lookup(part.main) == nil {
			t.Fatalf("%s has no type %s; correct taskParts", part.name, part.main)
		}
		e.parts = append(e.parts, p)
	}
	loaded[dir] = e
	return e
}

// madeUpEngine makes up an engine with two parts.
func madeUpEngine(t *testing.T, text string) *typedPackage {
	t.Helper()
	m := madeUpPackages{}
	m.add(t, "internal/engine/carried", `
type Config struct{ Committed, Former []int; Extra any }
type Facts struct{ Count int; List []int; past Past }
type Past struct{ At int }
type Report struct{ At int }
func New(Config) Facts { return Facts{} }
func (f *Facts) Past() *Past { return &f.past }
func (f *Facts) Pasts() []Past { return nil }
func (f *Facts) Set(...any) {}
func (p *Past) Of(int) int { return 0 }`)
	others := madeUpPackages{}
	others.add(t, "internal/engine/current", `
type Record struct{ rec Rec }
type Rec struct{ Time int; Sender *Sender }
type Sender struct{ Number int }
func (r *Record) Rec() *Rec { return &r.rec }`)
	maps.Copy(m, others)
	return m.add(t, engineDir, `
type Env struct{ App string; Committed, Former []int }
type Context Task
type parts struct{ carried carried.Facts; current current.Record }
`+text)
}

// inspect visits all nodes.
func (e *typedPackage) inspect(visit func(ast.Node)) {
	for _, f := range e.files {
		for n := range ast.Preorder(f) {
			visit(n)
		}
	}
}

// objectOf returns what a name or a selector refers to, and nil for other expressions.
func (e *typedPackage) objectOf(x ast.Expr) types.Object {
	switch x := ast.Unparen(x).(type) {
	case *ast.Ident:
		return e.info.Uses[x]
	case *ast.SelectorExpr:
		return e.info.Uses[x.Sel]
	}
	return nil
}

// report makes an error of each expression.
func (e *typedPackage) report(t *testing.T, found []ast.Expr, advice string) {
	t.Helper()
	for _, x := range found {
		t.Errorf("%s: %s %s", e.set.Position(x.Pos()), types.ExprString(x), advice)
	}
}

func expressionTexts(all []ast.Expr) (texts []string) {
	for _, x := range all {
		texts = append(texts, types.ExprString(x))
	}
	return texts
}

// typeNameOf returns the name of a type, or of the type that it points to. It is nil without one.
func typeNameOf(t types.Type) *types.TypeName {
	if n, ok := types.Unalias(pointee(types.Unalias(t))).(*types.Named); ok {
		return n.Obj()
	}
	return nil
}

// taskTypes returns Task, Context, and all that they embed, at any depth.
func (e *typedPackage) taskTypes() []types.Object {
	all := []types.Object{e.pkg.Scope().Lookup("Task"), e.pkg.Scope().Lookup("Context")}
	for i := 0; i < len(all); i++ {
		s, ok := all[i].Type().Underlying().(*types.Struct)
		if !ok {
			continue
		}
		for f := range s.Fields() {
			if o := typeNameOf(f.Type()); f.Embedded() && o != nil && !slices.Contains(all, types.Object(o)) {
				all = append(all, o)
			}
		}
	}
	return all
}

func (e *typedPackage) embeddedParts() (found []string) {
	for _, o := range e.taskTypes() {
		if isOfPart(o) {
			found = append(found, nameInPackage(o))
		}
	}
	return found
}

func TestATaskEmbedsNoPart(t *testing.T) {
	for _, name := range loadEngine(t).embeddedParts() {
		t.Errorf("Task or Context embeds %s, and so has its methods; give the field a name", name)
	}
}

func TestEmbeddedPartsAreFound(t *testing.T) {
	e := madeUpEngine(t, `
type Task struct{ parts; inner; carried.Past }
type inner struct{ *current.Record }`)
	wantFaults(t, e.embeddedParts(), "carried.Past", "current.Record")
}

// forwarders returns the names of the methods of a task whose body is one call of a part's method.
func (e *typedPackage) forwarders() (found []ast.Expr) {
	owners := e.taskTypes()
	e.inspect(func(n ast.Node) {
		d, ok := n.(*ast.FuncDecl)
		if !ok || d.Recv == nil {
			return
		}
		s := e.info.Defs[d.Name].(*types.Func).Signature()
		call := onlyCall(d.Body)
		if call == nil || !slices.Contains(owners, types.Object(typeNameOf(s.Recv().Type()))) {
			return
		}
		callee, ok := e.objectOf(call.Fun).(*types.Func)
		if ok && callee.Signature().Recv() != nil && isOfPart(callee) && e.addsNothing(call, s) {
			found = append(found, d.Name)
		}
	})
	return found
}

// onlyCall returns the call that is all of a body, or nil.
func onlyCall(body *ast.BlockStmt) (call *ast.CallExpr) {
	if body == nil || len(body.List) != 1 {
		return nil
	}
	switch s := body.List[0].(type) {
	case *ast.ExprStmt:
		call, _ = ast.Unparen(s.X).(*ast.CallExpr)
	case *ast.ReturnStmt:
		if len(s.Results) == 1 {
			call, _ = ast.Unparen(s.Results[0]).(*ast.CallExpr)
		}
	}
	return call
}

// addsNothing reports whether all arguments and indexes in a chain of calls are constants, or
// parameters of the method that has the chain.
func (e *typedPackage) addsNothing(chain ast.Expr, method *types.Signature) bool {
	isNew := func(arg ast.Expr) bool {
		v, _ := e.objectOf(arg).(*types.Var)
		isConstant := e.info.Types[arg].Value != nil || e.info.Types[arg].IsNil()
		return !isConstant && !slices.Contains(slices.Collect(method.Params().Variables()), v)
	}
	switch x := ast.Unparen(chain).(type) {
	case *ast.CallExpr:
		if e.info.Types[x.Fun].IsType() { // as in (*Task)(t)
			return e.addsNothing(x.Args[0], method)
		}
		return !slices.ContainsFunc(x.Args, isNew) && e.addsNothing(x.Fun, method)
	case *ast.IndexExpr:
		return !isNew(x.Index) && e.addsNothing(x.X, method)
	case *ast.SelectorExpr:
		return e.addsNothing(x.X, method)
	}
	return true
}

func TestNoMethodOfATaskOnlyForwardsToAPart(t *testing.T) {
	e := loadEngine(t)
	e.report(t, e.forwarders(), "only forwards to a part; let its callers reach the part through an accessor")
}

func TestForwardersAreFound(t *testing.T) {
	e := madeUpEngine(t, `
type Task struct{ parts; slot int }
type other struct{ facts *carried.Facts }

func (t *Task) Direct(a, b int)      { t.carried.Set(a, b) }
func (t *Task) Constants()           { t.carried.Set(1, true, nil) }
func (t *Context) ByAccessor(a int)  { t.Carried().Set(a) }
func (t *Context) Converted(a int)   { (*Task)(t).carried.Set(a) }
func (t *Task) Chain(a int) int      { return t.carried.Pasts()[a].Of(0) }
func (p *parts) Promoted() any       { return p.current.Rec() }

func (t *Context) Carried() *carried.Facts { return &t.carried }
func (t *Task) Supplies()                  { t.carried.Set(t.slot) }
func (t *Task) Chooses() int               { return t.carried.Pasts()[t.slot].Of(0) }
func (t *Task) Orders()                    { t.carried.Set(1); t.carried.Set(2) }
func (t *Task) Own()                       { t.Orders() }
func (o other) Set()                       { o.facts.Set() }`)
	wantFaults(t, expressionTexts(e.forwarders()), "Direct", "Constants", "ByAccessor", "Converted", "Chain", "Promoted")
}

// writesToParts returns the targets of the assignments that change the state of a part.
func (e *typedPackage) writesToParts() (found []ast.Expr) {
	state := make(map[*types.Var]string)
	for _, p := range e.parts {
		maps.Copy(state, stateOf(p))
	}
	e.inspect(func(n ast.Node) {
		for _, x := range targetsOf(n) {
			if e.liesInPart(x, state) {
				found = append(found, x)
			}
		}
	})
	return found
}

// targetsOf returns what a statement assigns.
func targetsOf(n ast.Node) []ast.Expr {
	switch s := n.(type) {
	case *ast.AssignStmt:
		return s.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{s.X}
	case *ast.RangeStmt:
		return []ast.Expr{s.Key, s.Value}
	}
	return nil
}

// liesInPart reports whether x may be memory of a part. That is so if the way to x leads through a
// part's main type, or through a pointer to or a slice of a struct of its state. A struct that the
// engine holds by value is a copy, such as a Config that it fills.
func (e *typedPackage) liesInPart(x ast.Expr, state map[*types.Var]string) bool {
	isState := func(t types.Type) bool {
		s, ok := t.Underlying().(*types.Struct)
		return ok && s.NumFields() > 0 && state[s.Field(0).Origin()] != ""
	}
	switch x := ast.Unparen(x).(type) {
	case *ast.StarExpr:
		return isState(e.info.TypeOf(x)) || e.liesInPart(x.X, state)
	case *ast.IndexExpr:
		return e.liesInPart(x.X, state)
	case *ast.SelectorExpr:
		holder := e.info.TypeOf(x.X)
		_, isPointer := holder.Underlying().(*types.Pointer)
		_, isElement := ast.Unparen(x.X).(*ast.IndexExpr)
		o := typeNameOf(holder)
		isMain := o != nil && isOfPart(o) && o.Name() == taskParts[partIn(short(o.Pkg().Path()))].main
		isShared := isMain || isPointer || isElement
		return isShared && isState(pointee(holder.Underlying())) || e.liesInPart(x.X, state)
	}
	return false
}

func TestTheEngineAssignsNoFieldOfAPart(t *testing.T) {
	e := loadEngine(t)
	e.report(t, e.writesToParts(), "is state of a part; let a method of the part change it")
}

func TestWritesToAPartAreFound(t *testing.T) {
	e := madeUpEngine(t, `
type Task struct{ parts }

func wrong(t *Task, p *carried.Past) {
	t.carried.Count++
	_, t.carried.List[0] = 1, 2
	t.carried.Past().At += 1
	t.carried.Pasts()[0].At = 1
	*p = carried.Past{}
	for p.At = range 3 {}
}

func fine(t *Task, copied carried.Past, report *carried.Report) {
	t.carried = carried.New(carried.Config{})
	t.current.Rec().Time = 1
	t.current.Rec().Sender.Number++
	*t.current.Rec() = current.Rec{}
	copied.At, report.At = 1, t.carried.Count
}`)
	wantFaults(t, expressionTexts(e.writesToParts()),
		"t.carried.Count", "t.carried.List[0]", "t.carried.Past().At", "t.carried.Pasts()[0].At", "*p", "p.At")
}

// envsForParts returns the places where a part gets all of Env. A part cannot name that type, but
// can take it as an interface.
func (e *typedPackage) envsForParts() (found []ast.Expr) {
	env := e.pkg.Scope().Lookup("Env")
	e.inspect(func(n ast.Node) {
		var taker types.Object
		var given []ast.Expr
		switch x := n.(type) {
		case *ast.CallExpr:
			taker, given = e.objectOf(x.Fun), x.Args
		case *ast.CompositeLit:
			taker, given = e.objectOf(x.Type), valuesOf(x)
		}
		if taker == nil || !isOfPart(taker) {
			return
		}
		for _, x := range given {
			if typeNameOf(e.info.TypeOf(x)) == env {
				found = append(found, x)
			}
		}
	})
	return found
}

// valuesOf returns the elements of a literal without their keys.
func valuesOf(literal *ast.CompositeLit) (values []ast.Expr) {
	for _, x := range literal.Elts {
		if pair, ok := x.(*ast.KeyValueExpr); ok {
			x = pair.Value
		}
		values = append(values, x)
	}
	return values
}

func TestNoPartGetsTheEnv(t *testing.T) {
	e := loadEngine(t)
	e.report(t, e.envsForParts(), "gives a part all of Env; put what it needs into its Config")
}

func TestAnEnvForAPartIsFound(t *testing.T) {
	e := madeUpEngine(t, `
type Task struct{ parts; env Env }

func open(t *Task, env *Env) {
	t.carried = carried.New(carried.Config{Extra: env})
	t.carried.Set(env.App, t.env)
	open(t, env)
}`)
	wantFaults(t, expressionTexts(e.envsForParts()), "env", "t.env")
}

// readsOfThePast returns the uses of Env.Committed and Env.Former, except for those that are a
// value in the Config of a call of carried.New.
func (e *typedPackage) readsOfThePast(t *testing.T) (found []ast.Expr) {
	t.Helper()
	var fields []types.Object
	for _, name := range []string{"Committed", "Former"} {
		f, _, _ := types.LookupFieldOrMethod(e.pkg.Scope().Lookup("Env").Type(), false, e.pkg, name)
		if f == nil {
			t.Fatalf("Env has no field %s", name)
		}
		fields = append(fields, f)
	}
	var passed []ast.Expr
	e.inspect(func(n ast.Node) { // a call comes before its arguments
		switch x := n.(type) {
		case *ast.CallExpr:
			if f, ok := e.objectOf(x.Fun).(*types.Func); ok && isOfPart(f) && nameInPackage(f) == "carried.New" {
				if config, ok := x.Args[0].(*ast.CompositeLit); ok {
					passed = append(passed, valuesOf(config)...)
				}
			}
		case *ast.SelectorExpr:
			if slices.Contains(fields, e.objectOf(x)) && !slices.Contains(passed, ast.Expr(x)) {
				found = append(found, x)
			}
		}
	})
	return found
}

func TestOnlyCarriedReadsWhatATaskInherits(t *testing.T) {
	e := loadEngine(t)
	e.report(t, e.readsOfThePast(t), "is only for carried.New; ask carried.Past")
}

func TestReadsOfWhatATaskInheritsAreFound(t *testing.T) {
	e := madeUpEngine(t, `
type Task struct{ parts; env Env }

func open(t *Task, fine, sliced Env, c carried.Config, err error) {
	t.carried = carried.New(carried.Config{Committed: fine.Committed, Former: fine.Former})
	t.carried = carried.New(carried.Config{Committed: sliced.Committed[1:]})
	t.carried.Set(t.env.Former, c.Committed, err.Error())
	for range t.env.Committed {}
}`)
	wantFaults(t, expressionTexts(e.readsOfThePast(t)), "sliced.Committed", "t.env.Former", "t.env.Committed")
}
