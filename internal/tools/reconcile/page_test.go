//go:build scenarios

package reconcile

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the tables of docs/reconcile-reasons.md")

func TestPageFitsTheKinds(t *testing.T) {
	const page, mark = "../../../docs/reconcile-reasons.md", "-update -->\n"
	source, err := os.ReadFile("kinds.go")
	old, pageErr := os.ReadFile(page)
	if err := errors.Join(err, pageErr); err != nil {
		t.Fatal(err)
	}
	want, _, _ := strings.Cut(string(old), mark)
	want += mark
	for _, group := range regexp.MustCompile(`// (.*)\.\nvar \((?s:.*?)\n\)`).FindAllStringSubmatch(string(source), -1) {
		want += "\n### " + group[1] + "\n\n| Message | What helps | From |\n|---|---|---|\n"
		for _, k := range kinds {
			if strings.Contains(group[0], "name: "+strconv.Quote(k.name)) {
				want += k.tableRow()
			}
		}
	}
	if *update {
		err = os.WriteFile(page, []byte(want), 0o644)
	} else if string(old) != want {
		err = errors.New("docs/reconcile-reasons.md does not fit kinds.go; run: go test -tags scenarios ./internal/tools/reconcile -update")
	}
	if err != nil {
		t.Error(err)
	}
}

func (k *kind) tableRow() string {
	var commands []string
	for i, name := range []string{"R", "E", "F", "D"} {
		if k.in&(1<<i) != 0 {
			commands = append(commands, name)
		}
	}
	remedy := regexp.MustCompile(`--\w+`).ReplaceAllString(k.remedy, "`$0`")
	row := fmt.Sprintf("| %s | %s | %s |\n", k.text, strings.Trim(remedy+"; "+k.help, "; "), strings.Join(commands, " "))
	return strings.NewReplacer("<", "*", ">", "*").Replace(row)
}
