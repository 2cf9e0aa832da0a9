// Package storetest tests kolk's stores and backends.
//
// Backend compares a backend with a model. The model takes random checkpoints, scans, segments and
// loads. A write can fail at every step. Afterwards the backend must have the whole checkpoint or
// nothing of it. Each backend has a test of this kind:
//
//	func TestBackend(t *testing.T) {
//		storetest.Backend(t, func(dir string, fault func(step string) error) (state.Backend, error) {
//			return open(dir, fault)
//		})
//	}
//
// KeyValue, Window, Session and Versioned test the stores on a backend in the same way.
package storetest
