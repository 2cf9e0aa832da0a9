//go:build compiler

package lint

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// notForApplications are the packages outside internal that change without notice.
const notForApplications = standAlone + " store/badgerstore store/memstore"

// applicationPackages loads the packages that applications import.
func applicationPackages(t *testing.T) (all []*types.Package) {
	t.Helper()
	cmd := exec.Command("go", "list", "-export", "-f", "{{.ImportPath}} {{.Export}}", "./...")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	files := make(map[string]string)
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(files[path])
	})
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
		if file == "" || strings.Contains(path, "/internal/") || permits(short(path), notForApplications) {
			continue
		}
		p, err := from.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	return all
}

// api has one line for each fact that a program can depend on. A compatible change only adds lines.
// Unlike export data, the lines can be read in a diff, and by any version of Go.
type api struct {
	lines   []string
	aliases map[string]string
}

func apiOf(packages []*types.Package) *api {
	a := &api{aliases: make(map[string]string)}
	var named []*types.TypeName
	for _, p := range packages {
		for _, name := range slices.DeleteFunc(p.Scope().Names(), func(n string) bool { return !token.IsExported(n) }) {
			switch o := p.Scope().Lookup(name).(type) {
			case *types.Const:
				a.add("%s const %s", nameOf(o), typeText(o.Type()))
				if nameOf(o) != "kolk.Version" {
					a.add("%s = %s", nameOf(o), o.Val().ExactString())
				}
			case *types.Var:
				a.add("%s var %s", nameOf(o), typeText(o.Type()))
			case *types.Func:
				a.add("%s %s", nameOf(o), typeText(o.Type()))
			case *types.TypeName:
				a.addType(o)
				named = append(named, o)
			}
		}
	}
	// Unexported methods decide which operator accepts which option.
	for _, i := range named {
		for _, o := range named {
			if o != i && hasSealOf(o.Type(), i.Type()) {
				a.add("%s implements %s", nameOf(o), nameOf(i))
			}
		}
	}
	slices.Sort(a.lines)
	a.lines = slices.Compact(a.lines)
	return a
}

func (a *api) add(format string, args ...any) {
	a.lines = append(a.lines, fmt.Sprintf(format, args...))
}

func (a *api) addType(o *types.TypeName) {
	name, t := nameOf(o), o.Type()
	if o.IsAlias() {
		a.aliases[name] = typeText(types.Unalias(t))
		a.add("%s alias %s", name, a.aliases[name])
	}
	kind := typeText(t.Underlying())
	switch u := t.Underlying().(type) {
	case *types.Struct:
		kind = "struct"
		a.addFields(name, "field", u)
		if types.Comparable(t) {
			a.add("%s comparable", name)
		}
	case *types.Interface:
		if u.IsMethodSet() { // all names in one line, so that a further method changes it
			var methods []string
			for m := range u.Methods() {
				if m.Exported() {
					methods = append(methods, m.Name())
				} else {
					methods = append(methods, "unexported")
				}
			}
			kind = "interface{" + strings.Join(slices.Compact(methods), ", ") + "}"
		}
	}
	a.add("%s type%s %s", name, typeParams(t.(interface{ TypeParams() *types.TypeParamList }).TypeParams()), kind)
	for _, method := range methodNames(t) {
		if m, _, _ := types.LookupFieldOrMethod(t, false, nil, method); m != nil {
			a.add("%s.%s method %s", name, method, typeText(m.Type()))
		} else if m, _, _ := types.LookupFieldOrMethod(t, true, nil, method); m != nil {
			a.add("%s.%s pointer method %s", name, method, typeText(m.Type()))
		}
	}
}

func (a *api) addFields(name, kind string, s *types.Struct) {
	for f := range s.Fields() {
		if f.Exported() {
			a.add("%s.%s %s %s", name, f.Name(), kind, typeText(f.Type()))
		}
		if inner, ok := pointee(f.Type()).Underlying().(*types.Struct); ok && f.Embedded() {
			a.addFields(name, "promoted field", inner)
		}
	}
}

// methodNames returns the exported methods of a type and of what it embeds, generic ones too.
func methodNames(t types.Type) (names []string) {
	if n, ok := types.Unalias(t).(*types.Named); ok {
		for m := range n.Methods() {
			names = append(names, m.Name())
		}
	}
	switch u := t.Underlying().(type) {
	case *types.Interface:
		for m := range u.Methods() {
			names = append(names, m.Name())
		}
	case *types.Struct:
		for f := range u.Fields() {
			if f.Embedded() {
				names = append(names, methodNames(pointee(f.Type()))...)
			}
		}
	}
	return slices.DeleteFunc(names, func(n string) bool { return !token.IsExported(n) })
}

// hasSealOf reports whether sealed is an interface with unexported methods, and t has its methods.
func hasSealOf(t, sealed types.Type) (isSealed bool) {
	if i, ok := sealed.Underlying().(*types.Interface); ok {
		for m := range i.Methods() {
			if found, _, _ := types.LookupFieldOrMethod(t, true, m.Pkg(), m.Name()); found == nil {
				return false
			}
			isSealed = isSealed || !m.Exported()
		}
	}
	return isSealed
}

func pointee(t types.Type) types.Type {
	if p, ok := t.(*types.Pointer); ok {
		return p.Elem()
	}
	return t
}

func nameOf(o types.Object) string { return qualifier(o.Pkg()) + "." + o.Name() }

func qualifier(p *types.Package) string {
	if p.Path() == module {
		return "kolk"
	}
	return short(p.Path())
}

// typeText prints a type without the names of parameters, which no program depends on.
func typeText(t types.Type) string {
	s, ok := t.(*types.Signature)
	if !ok {
		return types.TypeString(t, qualifier)
	}
	list := func(vars *types.Tuple) (texts []string) {
		for v := range vars.Variables() {
			texts = append(texts, typeText(v.Type()))
		}
		return texts
	}
	in, out := list(s.Params()), list(s.Results())
	if s.Variadic() {
		in[len(in)-1] = "..." + strings.TrimPrefix(in[len(in)-1], "[]")
	}
	return fmt.Sprintf("func%s(%s) (%s)", typeParams(s.TypeParams()), strings.Join(in, ", "), strings.Join(out, ", "))
}

func typeParams(list *types.TypeParamList) string {
	if list.Len() == 0 {
		return ""
	}
	var texts []string
	for p := range list.TypeParams() {
		texts = append(texts, p.Obj().Name()+" "+typeText(p.Constraint()))
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

var qualifiedName = regexp.MustCompile(`[\w/]+\.\w+`)

// lacks returns the lines of an earlier API that no longer hold. A type may have become an alias.
func (a *api) lacks(earlier []string) []string {
	return slices.DeleteFunc(slices.Clone(earlier), func(line string) bool {
		return slices.Contains(a.lines, line) ||
			slices.Contains(a.lines, qualifiedName.ReplaceAllStringFunc(line, func(name string) string {
				if target, ok := a.aliases[name]; ok {
					return target
				}
				return name
			}))
	})
}
