package host

import "sync/atomic"

// IsDev is set while this process runs the verb dev.
var IsDev atomic.Bool
