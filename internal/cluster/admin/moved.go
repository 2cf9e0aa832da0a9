package admin

import "github.com/kolkstreams/kolk/internal/cluster"

// Written is the high watermark.
const Written = cluster.Written
