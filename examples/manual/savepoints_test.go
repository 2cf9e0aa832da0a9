package manual

import (
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
)

var _ = func(service *cli.Service) {
	type Total struct{ Cents int64 }
	service.Migrations = []cli.Migration{
		cli.ConvertValues("totals", serde.Int64(), func(cents int64) (Total, error) { return Total{Cents: cents}, nil }),
	}
}
