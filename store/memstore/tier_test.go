package memstore

import _ "github.com/kolkstreams/kolk/internal/testing/tier" // fixes the seed of property tests
