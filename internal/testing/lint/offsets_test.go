package lint

import (
	"go/ast"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// offsetRequests has, by file, the names in kadm and kmsg that only this file may use.
var offsetRequests = map[string]*regexp.Regexp{
	"internal/cluster/list.go":      regexp.MustCompile(`^(List\w*Offsets\w*|New(Ptr)?ListOffsetsRequest)$`),
	"internal/cluster/committed.go": regexp.MustCompile(`^(Fetch(Many)?Offsets\w*|RequireStable|(New(Ptr)?)?OffsetFetchRequest)$`),
}

// ownRequests returns where a file asks for offsets by itself.
func ownRequests(s source) (found []string) {
	ast.Inspect(s.ast, func(n ast.Node) bool {
		for owner, names := range offsetRequests {
			if sel, ok := n.(*ast.SelectorExpr); ok && filepath.ToSlash(s.path) != owner && names.MatchString(sel.Sel.Name) &&
				sel.Sel.Name != "ListOffsets" { // the key of the request
				found = append(found, s.at(sel)+" uses "+sel.Sel.Name+": ask through "+owner)
			}
		}
		return true
	})
	return found
}

// An answer of kadm may lack partitions, or have errors in them. Who reads it as a map gets 0.
func TestOffsetsAreAskedForInOnePlace(t *testing.T) {
	exempt := slices.Concat(strings.Fields(standAlone), []string{"examples", "integration", "internal/testing"})
	for _, s := range sources(t) {
		if s.test() || s.below(exempt...) {
			continue
		}
		for _, fault := range ownRequests(s) {
			t.Error(fault)
		}
	}
}

func TestOwnRequestsAreFound(t *testing.T) {
	const text = `package p
var _ = []any{c.Admin.ListEndOffsets, a.ListOffsetsAfterMilli(ctx), kmsg.NewPtrListOffsetsRequest(), a.FetchOffsets(ctx),
	a.ListTopics(ctx), a.CommitOffsets(ctx), kmsg.ListOffsets}`
	for path, want := range map[string]int{"sqlsink/p.go": 4, "internal/cluster/list.go": 1,
		"internal/cluster/committed.go": 3} {
		if got := ownRequests(parsed(t, path, text)); len(got) != want {
			t.Errorf("%s: got %q, want %d", path, got, want)
		}
	}
}
