package verbs

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/output"
)

// topicList is the result of topics.
type topicList struct {
	Topics []admin.Declared           `json:"topics"`
	ACLs   map[admin.Role][]admin.ACL `json:"acls"`
}

const topicsHelp = `Lists the topics of the application with their settings, and the ACLs of three roles. It needs no
broker. The role run is for instances, read for commands that only read, such as plan, and write for
commands that change something, such as reset.

The application also runs without access to these topics, whose names begin with its own:

  control-topic           It cannot be paused or corrected then, and a restore of its savepoints
                          needs READ.
  json-shapes-topic       Changed JSON types, and changed serde names with a space, are not refused.
                          The topic is compacted, has one partition, and needs READ, WRITE and
                          DESCRIBE_CONFIGS.
  failures-topic          Only the log names the record that has crashed an instance.`

func topicsCommand(e *Env) *cobra.Command {
	var partitions uint16
	var role string
	cmd := &cobra.Command{
		Use: "topics", Short: "List the topics and ACLs that the application needs", Annotations: needsTopology,
		Long: topicsHelp,
		RunE: func(*cobra.Command, []string) error {
			l, err := e.listTopics(int32(partitions))
			if err != nil {
				return err
			}
			if role != "" {
				acls, ok := l.ACLs[admin.Role(role)]
				if !ok {
					return exit(Usage, "--acls is %q; give run, read or write", role)
				}
				return e.Out.Result(acls, func() { l.showACLs(&e.Out, acls) })
			}
			return e.Out.Result(l, func() {
				if l.showTopics(&e.Out); e.Out.Format == output.Text {
					e.Out.Say("\nInstances need these ACLs. For those of commands, add --acls read or --acls write.\n")
					l.showACLs(&e.Out, l.ACLs[admin.Runs])
				}
			})
		},
	}
	cmd.Flags().Uint16Var(&partitions, "partitions", 0, "count the partitions as if your topics had `n`")
	cmd.Flags().StringVar(&role, "acls", "", "list only the ACLs of a `role`: run, read or write")
	return cmd
}

func (e *Env) listTopics(partitions int32) (l topicList, err error) {
	c, top, err := e.offline()
	if err != nil {
		return l, err
	}
	if err := changelog.ValidName(c.Application); err != nil {
		return l, exit(Usage, "the name of the application: %w; give --application, or set KOLK_APPLICATION", err)
	}
	cfg := admin.Config{DeadLetters: []string{graph.PolicyOf(c.OnDecodeError).Topic,
		graph.PolicyOf(c.OnProcessError).Topic, graph.PolicyOf(c.OnProduceError).Topic}}
	cfg.Application, cfg.Graph = c.Application, graph.GraphOf(top)
	cfg.Internal = cluster.InternalTopics{Replicas: c.InternalTopics.Replicas, Config: c.InternalTopics.Config}
	l.ACLs = make(map[admin.Role][]admin.ACL)
	for _, role := range []admin.Role{admin.Runs, admin.Reads, admin.Writes} {
		l.ACLs[role] = admin.ACLs(cfg.Graph, cfg.Application, cfg.DeadLetters, role)
	}
	if l.Topics, err = admin.DeclaredTopics(cfg, partitions); err != nil {
		return l, exitError{err, Usage}
	}
	return l, nil
}

func (l topicList) showTopics(out *output.Printer) {
	common := make(map[string]string) // a table names them once
	if last := l.Topics[len(l.Topics)-1]; last.IsInternal && out.Format == output.Text {
		maps.Copy(common, last.Config)
	}
	for _, t := range l.Topics {
		maps.DeleteFunc(common, func(name, value string) bool { return t.IsInternal && t.Config[name] != value })
	}
	table := out.Table("topic", "use", "partitions", "settings")
	for _, t := range l.Topics {
		var partitions any
		if t.Partitions > 0 {
			partitions = t.Partitions
		} else if t.IsInternal {
			partitions = "as upstream"
		}
		maps.DeleteFunc(t.Config, func(name, _ string) bool { return t.IsInternal && common[name] != "" })
		table.Row(t.Name, t.Use, partitions, strings.Join(topicSettings(t.Config), " "))
	}
	if table.End(); len(common) > 0 {
		out.Say("\nA start creates the internal topics. They all have:\n  %s", strings.Join(topicSettings(common), "\n  "))
	}
}

func topicSettings(config map[string]string) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(config)) {
		all = append(all, name+"="+config[name])
	}
	return all
}

func (l topicList) showACLs(out *output.Printer, acls []admin.ACL) {
	table := out.Table("resource", "name", "match", "operations", "for")
	for _, a := range acls {
		match := "literal"
		if a.IsPrefix {
			match = "prefixed"
		}
		if a.IsOptional {
			a.Why += " (optional)"
		}
		table.Row(a.Resource, a.Name, match, strings.Join(a.Operations, ","), a.Why)
	}
	table.End()
	isUnnamed := func(t admin.Declared) bool { return t.Use == admin.Pattern || t.Use == admin.Chosen }
	if slices.ContainsFunc(l.Topics, isUnnamed) {
		out.Say("\nTopics that patterns match need the ACLs of an input, and topics that records choose those of an output.")
	}
}
