package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var (
	// avoided has words for which the field has others: resume, roll back, repair, command and so on.
	avoided = regexp.MustCompile(`(?i)\b(go(es)? (on|back)|ways? (on|back)|(?-i:reads? on)|anew|mend|verb|younger|lie (in|elsewhere))\b`)
	// secondOption finds the beginning of another cause or step.
	secondOption = regexp.MustCompile(`;|, or\b|\botherwise\b|\belse\b`)
	stateError   = regexp.MustCompile(`^(upgrade\.)?Err(Incompatible|MovedOffsets)$`)
)

// literalText joins the string literals of an expression.
func literalText(x ast.Node) (text string) {
	ast.Inspect(x, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			part, _ := strconv.Unquote(lit.Value)
			text += part
		}
		return true
	})
	return text
}

// refusalFaults says how a node breaks the form of a refused start.
func refusalFaults(t *testing.T, s source, n ast.Node) (faults []string) {
	if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "fmt.Errorf" && len(call.Args) > 1 {
		wrapsCause := strings.HasSuffix(literalText(call.Args[0]), " %w")
		if stateError.MatchString(types.ExprString(call.Args[1])) && !wrapsCause {
			return []string{"use an upgrade.Refusal"}
		}
	}
	lit, ok := n.(*ast.CompositeLit)
	if !ok || lit.Type == nil {
		return nil
	}
	name := types.ExprString(lit.Type)
	if !strings.Contains(name, ".") {
		name = s.ast.Name.Name + "." + name
	}
	if text := literalText(lit); name == "changelog.TopicError" && len(strings.Fields(text)) > 70 {
		return []string{"a TopicError has over 70 words"}
	}
	if name != "upgrade.Refusal" {
		return nil
	}
	texts := make(map[string]string)
	for _, element := range lit.Elts {
		if field, ok := element.(*ast.KeyValueExpr); ok {
			texts[types.ExprString(field.Key)] = literalText(field.Value)
		}
	}
	for _, field := range []string{"Cause", "Step"} {
		text, isSet := texts[field]
		if !isSet || len(strings.Fields(text)) > 25 || secondOption.MatchString(text) || avoided.MatchString(text) {
			faults = append(faults, "give one "+field+", in at most 25 words and in the field's terms")
		}
	}
	page, section, hasAnchor := strings.Cut(texts["Page"], "#")
	if page == "" || !hasSection(read(t, page), "#"+section) && hasAnchor {
		faults = append(faults, "Page must name a section of the manual")
	}
	return faults
}

func TestRefusalsHaveOneCauseAndOneStep(t *testing.T) {
	for _, s := range sources(t) {
		if s.test() {
			continue
		}
		for n := range ast.Preorder(s.ast) {
			for _, fault := range refusalFaults(t, s, n) {
				t.Errorf("%s: %s", s.at(n), fault)
			}
		}
	}
}

func TestMalformedRefusalsAreFound(t *testing.T) {
	for code, want := range map[string]int{
		`Refusal{Cause: "a", Step: "b", Page: "docs/recovery.md#deleted-input"}`: 0,
		`Refusal{Cause: "a; b", Step: "c" + ", or d", Page: "docs/reset.md#no"}`: 3,
		`upgrade.Refusal{Step: "go back"}`:                                       3,
		`fmt.Errorf("%w: a; b", upgrade.ErrIncompatible)`:                        1,
	} {
		s, got := parsed(t, "x.go", "package upgrade\nvar _ = "+code), 0
		for n := range ast.Preorder(s.ast) {
			got += len(refusalFaults(t, s, n))
		}
		if got != want {
			t.Errorf("%s has %d faults, want %d", code, got, want)
		}
	}
}

func TestRunbooksUseTheTermsOfTheField(t *testing.T) {
	for _, page := range []string{"changing", "recovery", "reset", "troubleshooting"} {
		if found := avoided.FindAllString(read(t, "docs/"+page+".md"), -1); found != nil {
			t.Errorf("docs/%s.md has %q", page, found)
		}
	}
}
