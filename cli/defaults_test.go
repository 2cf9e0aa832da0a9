package cli_test

import (
	"fmt"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
	"github.com/kolkstreams/kolk/internal/tools/setup"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// addCommand adds a command with its flags, also the hidden ones, and the commands below it.
func addCommand(list *defaults.List, cmd *cobra.Command) {
	path := cmd.CommandPath()
	list.Add(path, "a command")
	for _, alias := range cmd.Aliases {
		list.Add(path+", also as "+alias, "a command")
	}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		name := path + " --" + f.Name
		list.Add(name, fmt.Sprintf("%s, by default %q", f.Value.Type(), f.DefValue))
		if f.Shorthand != "" {
			list.Add(path+" -"+f.Shorthand, "--"+f.Name)
		}
		if f.NoOptDefVal != "" && f.Value.Type() != "bool" {
			list.Add(name+" without a value", f.NoOptDefVal)
		}
	})
	for _, below := range cmd.Commands() {
		if !below.Hidden { // a binary without a topology hides the commands that it refuses
			addCommand(list, below)
		}
	}
}

func TestDefaultsOfTheLatestReleaseHold(t *testing.T) {
	var list defaults.List
	service := verbs.Service{Topology: func(*registry.Registry) (*topology.Topology, error) { return nil, nil }}
	addCommand(&list, (&verbs.Env{Service: service}).Root("shop"))
	addCommand(&list, new(verbs.Env).Root("kolk"))
	for _, s := range setup.Table {
		list.Add("setting "+s.Name, s.Field)
		for _, alias := range s.Aliases {
			list.Add("setting "+alias, s.Name)
		}
	}
	list.Check(t, "cli")
}
