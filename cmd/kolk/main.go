// Command kolk has the commands of package cli that need only Kafka, or the address of an instance.
// It also works for applications without package cli. It lacks your serdes, so its state get, scan
// and top need a running instance. Install it with `go install ./cmd/kolk`.
package main

import (
	"context"
	"os"

	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

func main() {
	container.LimitGo()
	e := &verbs.Env{Signals: true}
	os.Exit(e.Execute(context.Background(), e.Root("kolk"), os.Args[1:]))
}
