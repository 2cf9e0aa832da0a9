package cli_test

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func mirror() (*topology.Topology, error) {
	b := topology.New()
	b.Stream(topology.NewTopic("in", serde.String(), serde.String())).
		To(topology.NewTopic("out", serde.String(), serde.String()))
	return b.Build()
}

func ExampleMain() {
	cli.Main(cli.Service{Topology: mirror, Config: kolk.Config{Application: "mirror"}})
}

func ExampleCommands() {
	root := &cobra.Command{Use: "tool", SilenceErrors: true}
	root.AddCommand(cli.Commands(cli.Service{Topology: mirror})...)

	root.SetArgs([]string{"run", "--create", "many"})
	fmt.Println(cli.ExitCode(root.Execute()))
	// Output: 2
}
