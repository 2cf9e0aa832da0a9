// Package recording guards changes of the engine that must not change its behaviour. It has only
// tests.
//
// The test runs cases of package catalog without a broker. A seed decides how fast each task reads,
// and when it commits, rolls back, or moves to a new owner. Some cases also have panics, records
// that cannot be decoded or written, dead letters, corrections, and calls that end later.
//
// testdata/commits.txt has two hashes for each case. The first covers every commit: offsets with
// their metadata, changelog records, and outputs with all headers. The second covers what the tasks
// report in between, such as their drops, their agenda, and why they wait. Only the working time of
// operators is left out, because it differs from run to run.
//
// A commit that only moves code must leave the file unchanged. To see what differs, write the lines
// behind the hashes with both versions of the code, and compare the directories:
//
//	go test -tags scenarios ./internal/testing/recording -dump /tmp/after
//
// After an intended change of the engine or of the catalogue, pass -update, and say in the commit
// which lines have changed.
package recording
