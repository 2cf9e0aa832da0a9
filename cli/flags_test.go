package cli_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

var update = flag.Bool("update", false, "rewrite docs/flags.md")

// flagTable returns the flags that the help shows, as Markdown.
func flagTable(set *pflag.FlagSet) string {
	rows, cell := "", strings.NewReplacer("|", `\|`, "<", `\<`, "\n", " ")
	set.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		value, meaning := pflag.UnquoteUsage(f)
		name, usual := "`"+strings.TrimSpace("--"+f.Name+" "+value)+"`", ""
		if f.Shorthand != "" {
			name += ", `-" + f.Shorthand + "`"
		}
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
			usual = "`" + f.DefValue + "`"
		}
		rows += fmt.Sprintf("| %s | %s | %s |\n", cell.Replace(name), usual, cell.Replace(meaning))
	})
	if rows == "" {
		return ""
	}
	return "\n| Flag | Default | Meaning |\n|---|---|---|\n" + rows
}

// commandSections returns a section for each command below parent. plain is the root of cmd/kolk.
func commandSections(parent, plain *cobra.Command) (text string) {
	for _, cmd := range parent.Commands() {
		path, also := strings.Fields(cmd.CommandPath())[1:], ""
		if cmd.HasSubCommands() {
			if cmd.Long != "" {
				text += fmt.Sprintf("\n## %s\n%s", strings.Join(path, " "), longHelp(cmd))
			}
			text += commandSections(cmd, plain)
			continue
		}
		if same, _, err := plain.Find(path); err == nil && !same.Hidden {
			also = " Also in `kolk`."
		}
		text += fmt.Sprintf("\n## %s\n\n    %s %s\n\n%s.%s\n%s%s", strings.Join(path, " "), parent.CommandPath(),
			cmd.Use, cmd.Short, also, longHelp(cmd), flagTable(cmd.LocalFlags()))
	}
	return text
}

// longHelp returns what --help says about a command before its flags. The text is not Markdown, so
// it goes into a fence.
func longHelp(cmd *cobra.Command) string {
	if cmd.Long == "" {
		return ""
	}
	return "\n```\n" + strings.TrimSpace(cmd.Long) + "\n```\n"
}

func TestFlagsPageFitsTheCommands(t *testing.T) {
	const page, mark = "../docs/flags.md", "-update -->\n"
	service := verbs.Service{Topology: func(*registry.Registry) (*topology.Topology, error) { return nil, nil }}
	root := (&verbs.Env{Service: service}).Root("shop")
	want := "\n## All commands\n" + flagTable(root.PersistentFlags()) + commandSections(root, new(verbs.Env).Root("kolk"))
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head, got, ok := strings.Cut(string(text), mark)
	switch {
	case !ok:
		t.Errorf("docs/flags.md has no comment that ends in %q", mark)
	case *update:
		if err := os.WriteFile(page, []byte(head+mark+want), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Error("docs/flags.md does not fit the commands; run: go test ./cli -run Flags -update")
	}
}

func TestHelpSaysWhereTheManualIs(t *testing.T) {
	service := verbs.Service{Topology: func(*registry.Registry) (*topology.Topology, error) { return nil, nil }}
	for _, e := range []*verbs.Env{{Service: service}, {}} {
		var out strings.Builder
		root := e.Root("shop")
		root.SetOut(&out)
		code := e.Execute(t.Context(), root, []string{"--help"})
		for _, want := range []string{"The manual is docs/ in kolk's source",
			"go list -m -f '{{.Dir}}' github.com/kolkstreams/kolk\n"} {
			if code != 0 || !strings.Contains(out.String(), want) {
				t.Errorf("--help exits with %d, and must say %q:\n%s", code, want, &out)
			}
		}
	}
}

func TestFlagsAndCommandsUseTheTermsOfTheField(t *testing.T) {
	service := verbs.Service{Topology: func(*registry.Registry) (*topology.Topology, error) { return nil, nil }}
	help := commandSections((&verbs.Env{Service: service}).Root("shop"), new(verbs.Env).Root("kolk"))
	own := regexp.MustCompile(`\b(verbs?|letters?|the page|the plan is|grown|grew|go back|ask|behind|goes on)\b`)
	for line := range strings.Lines(help) {
		if word := own.FindString(strings.NewReplacer("dead letter", "", "dead-letter", "").Replace(line)); word != "" {
			t.Errorf("%q is not the term of the field: %s", word, line)
		}
	}
}
