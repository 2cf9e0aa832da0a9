package lint

import (
	"go/ast"
	"path/filepath"
	"regexp"
	"testing"
)

const settingsReader = "internal/cluster/settings.go"

// settingsRequest matches the names in kadm and kmsg that ask for the settings of topics.
var settingsRequest = regexp.MustCompile(`^(DescribeTopicConfigs|(New(Ptr)?)?DescribeConfigsRequest)$`)

// ownSettingsRequests returns where a file asks for the settings of topics by itself.
func ownSettingsRequests(s source) (found []string) {
	if filepath.ToSlash(s.path) == settingsReader {
		return nil
	}
	ast.Inspect(s.ast, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok && settingsRequest.MatchString(sel.Sel.Name) {
			found = append(found, s.at(sel)+" uses "+sel.Sel.Name+": ask through "+settingsReader)
		}
		return true
	})
	return found
}

// An answer may lack a topic or a setting, and cleanup.policy is a list. Each further reader would
// have its own idea of what these mean.
func TestTopicSettingsAreAskedForInOnePlace(t *testing.T) {
	for _, s := range sources(t) {
		if s.test() || s.below("changelog", "examples", "integration", "internal/testing") {
			continue
		}
		for _, fault := range ownSettingsRequests(s) {
			t.Error(fault)
		}
	}
}

func TestOwnRequestsForSettingsAreFound(t *testing.T) {
	const text = `package p
var _ = []any{c.Admin.DescribeTopicConfigs, kmsg.NewPtrDescribeConfigsRequest(), kmsg.DescribeConfigsRequest{},
	a.DescribeBrokerConfigs(ctx), kmsg.DescribeConfigs}`
	for path, want := range map[string]int{"sqlsink/p.go": 3, "internal/cluster/topics.go": 3, settingsReader: 0} {
		if got := ownSettingsRequests(parsed(t, path, text)); len(got) != want {
			t.Errorf("%s: got %q, want %d", path, got, want)
		}
	}
}
