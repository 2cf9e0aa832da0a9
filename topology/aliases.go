package topology

import (
	"fmt"
	"regexp"
	"strings"
)

var (
	// numberedName has the word and the number of a node. The name of a branch goes on after them.
	numberedName = regexp.MustCompile(`^(?:[A-Z]*KSTREAM-|KTABLE-)?([A-Z-]+)-0*(\d+)`)
	plainWords   = strings.NewReplacer("key-select", "select-key", "values", "-values", "flat", "flat-",
		"left", "left-", "this", "-this", "other", "-other", "tostream", "to-stream", "totable", "to-table",
		"oncommit", "on-commit")
)

// setAliases gives readable names to the nodes that only have a number: filter-3, or join-plans for
// a join with that table. The web UI, notices, logs and commands show the alias. Metrics, dead
// letters, Describe, errors of Build and RecordError.Node keep the numbered name, so it must stay.
func (b *Builder) setAliases() {
	owners := make(map[string]string)
	for _, n := range b.nodes {
		m := numberedName.FindStringSubmatch(n.run.Name)
		if m == nil || !b.numbered[m[0]] {
			continue
		}
		which := m[2]
		if n.joinedTable != nil {
			which = n.joinedTable.run.Label()
		} else if len(n.run.Globals) > 0 {
			which = n.run.Globals[0]
		}
		alias := plainWords.Replace(strings.ToLower(m[1])) + "-" + which + n.run.Name[len(m[0]):]
		free := alias
		for i := 2; b.names[free] != nil || owners[free] != "" && owners[free] != n.run.Name; i++ {
			free = fmt.Sprintf("%s-%d", alias, i)
		}
		n.run.Alias, owners[free] = free, n.run.Name
	}
}
