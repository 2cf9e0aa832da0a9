package topology

import (
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

// These constraints keep programs small. For each generic type that a program uses, Go compiles all
// methods, called or not, and everything that they use in turn. So a stream of orders would also
// bring the code for windows, sessions and buffers of orders. A method with a type parameter of its
// own is compiled only where it is called. So methods that lead to large parts of the package have
// such a parameter. Go infers it from the argument.
type (
	windows  interface{ window.Spec }
	sessions interface{ window.SessionSpec }
	bounds   interface{ store.Bound }
	duration interface{ time.Duration }

	partitioners interface{ Partitioner }
)
