//go:build compiler

package lint

import (
	"go/ast"
	"go/types"
	"slices"
	"testing"
)

// The rules for the types within package clocks: see "The types" in its package comment.

const clocksDir = engineDir + "/clocks"

// clockTypes are in the order in which they may know each other.
var clockTypes = []string{"host", "sources", "agenda", "places", "limits", "goals"}

// fieldOwners returns, for each field that one of some types leads to, the first such type.
func (e *typedPackage) fieldOwners(order []string) map[*types.Var]string {
	owners := make(map[*types.Var]string)
	for _, name := range slices.Backward(order) {
		for f := range fieldsBehind(e.pkg.Scope().Lookup(name), e.pkg.Scope().Lookup("Config")) {
			owners[f] = name
		}
	}
	return owners
}

// ownerOfType returns the owner of the fields of a struct. It is empty if there is none.
func ownerOfType(t types.Type, owners map[*types.Var]string) string {
	if s, ok := pointee(t).Underlying().(*types.Struct); ok && s.NumFields() > 0 {
		return owners[s.Field(0)]
	}
	return ""
}

func (e *typedPackage) typesThatLeadToLaterOnes(order []string) (found []string) {
	owners := e.fieldOwners(order)
	for _, name := range order {
		if owner := ownerOfType(e.pkg.Scope().Lookup(name).Type(), owners); owner != name {
			found = append(found, owner+" leads to "+name)
		}
	}
	return found
}

func TestNoTypeOfClocksLeadsToALaterOne(t *testing.T) {
	for _, fault := range loadTyped(t, clocksDir).typesThatLeadToLaterOnes(clockTypes) {
		t.Errorf("a field of %s; pass the value in, or return what was done", fault)
	}
}

// assignedField returns the field that an assignment to x changes, or whose element or pointee it
// changes. It is nil if x is a variable.
func (e *typedPackage) assignedField(x ast.Expr) *types.Var {
	switch x := ast.Unparen(x).(type) {
	case *ast.StarExpr:
		return e.assignedField(x.X)
	case *ast.IndexExpr:
		return e.assignedField(x.X)
	case *ast.SelectorExpr:
		f, _ := e.objectOf(x).(*types.Var)
		return f
	}
	return nil
}

// eachAssignedField calls visit for each assignment to a field.
func (e *typedPackage) eachAssignedField(visit func(in *types.Func, x ast.Expr, field *types.Var)) {
	e.inspect(func(n ast.Node) {
		d, ok := n.(*ast.FuncDecl)
		if !ok {
			return
		}
		for statement := range ast.Preorder(d) {
			for _, x := range targetsOf(statement) {
				if f := e.assignedField(x); f != nil {
					visit(e.info.Defs[d.Name].(*types.Func), x, f)
				}
			}
		}
	})
}

// foreignWrites returns the assignments to fields outside of the methods and constructors of their
// owner, and of the types that it holds.
func (e *typedPackage) foreignWrites(order []string) (found []ast.Expr) {
	owners := e.fieldOwners(order)
	e.eachAssignedField(func(in *types.Func, x ast.Expr, f *types.Var) {
		writer := ""
		if receiver := in.Signature().Recv(); receiver != nil {
			writer = ownerOfType(receiver.Type(), owners)
		} else if results := in.Signature().Results(); results.Len() == 1 { // a constructor
			writer = ownerOfType(results.At(0).Type(), owners)
		}
		if owners[f] != "" && owners[f] != writer {
			found = append(found, x)
		}
	})
	return found
}

func TestOnlyItsOwnMethodsAssignTheFieldsOfATypeOfClocks(t *testing.T) {
	e := loadTyped(t, clocksDir)
	e.report(t, e.foreignWrites(clockTypes), "belongs to another type; let a method of that type change it")
}

// writersOf returns the functions that assign a field of a name.
func (e *typedPackage) writersOf(field string) (found []string) {
	e.eachAssignedField(func(in *types.Func, _ ast.Expr, f *types.Var) {
		if f.Name() == field {
			found = append(found, in.Name())
		}
	})
	return found
}

func TestEachFlagForStaleLimitsIsSetInOnePlace(t *testing.T) {
	e := loadTyped(t, clocksDir)
	wantFaults(t, e.writersOf("isStale"), "setStale")
	wantFaults(t, e.writersOf("hasOldHolds"), "setOldHolds")
	wantFaults(t, e.writersOf("mayHaveNudge"), "lookForNudge")
}

func TestFaultsBetweenTheTypesOfClocksAreFound(t *testing.T) {
	e := madeUpPackages{}.add(t, clocksDir, `
type first struct{ at *int; items []*item }
type item struct{ due int }
type second struct{ first *first; isStale bool; next []struct{ third *third } }
type third struct{ goal int }
type View struct{ second *second }

func (f *first) fine()   { *f.at, f.items[0].due = 1, 2 }
func (x *item) fine()    { x.due++ }
func newItem() (x item)  { x.due = 1; return x }
func (s *second) wrong() { *s.first.at, s.first.items[0].due, s.isStale = 1, 2, true }
func (v View) wrong()    { v.second.isStale = false }
func plain(f *first)     { f.items[1] = nil }`)
	order := []string{"first", "second", "third"}
	wantFaults(t, e.typesThatLeadToLaterOnes(order), "second leads to third")
	wantFaults(t, expressionTexts(e.foreignWrites(order)),
		"*s.first.at", "s.first.items[0].due", "v.second.isStale", "f.items[1]")
	wantFaults(t, e.writersOf("isStale"), "wrong", "wrong")
}
