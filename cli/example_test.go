package cli_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func mirror() (*topology.Topology, error) {
	b := topology.NewUnordered()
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

// A service with its own main mounts the page in its server, and then calls app.Run.
func ExampleNew() {
	app, err := cli.New(context.Background(), cli.Service{Topology: mirror,
		Config: kolk.Config{Application: "mirror", Brokers: []string{"localhost:9092"}}})
	if err != nil {
		log.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/streams/", http.StripPrefix("/streams", app.Handler()))

	page := httptest.NewRecorder()
	mux.ServeHTTP(page, httptest.NewRequest("GET", "/streams/kolk/", nil))
	fmt.Println(page.Code, page.Header().Get("Content-Type"))
	// Output: 200 text/html; charset=utf-8
}

// With the arguments "streams status", the process would print the status and exit.
func ExampleRunCommand() {
	cli.RunCommand(cli.Service{Topology: mirror, Config: kolk.Config{Application: "mirror"}, Subcommand: "streams"})
	fmt.Println("no command, so the service starts")
	// Output: no command, so the service starts
}
