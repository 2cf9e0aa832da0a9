// Package engine runs tasks. A task takes raw records in order of event time and calls typed
// operators. It keeps the operators' stores, clocks and timers. At a commit, it says what must go
// to the changelogs, and which offsets the commit must contain.
//
// The package has no Kafka client and starts no goroutine. Package internal/instance/worker drives it
// against a broker, and package topologytest drives it without one. The only public package that it
// imports is serde, so all others can import it.
//
// A task's methods are called in this order, on one goroutine:
//
//	Open                     opens the stores and builds the operators
//	Restore                  applies changelog records to the stores
//	Start                    sets where each input goes on, and the clocks
//	Add, Process             take records, and process them one at a time; results go to Env.Output
//	AddWatermark, CloseIdle  move the clocks without a record
//	Punctuate                fires the timers that follow the wall clock
//	Prepare, Flush           before a commit: take the last results and the dirty entries
//	Offsets                  returns the offsets for the transaction, with their metadata
//	Committed                after the transaction was committed; or
//	Rollback                 after it was aborted: the task returns to the last commit
//	Freeze, Applied          begin and end a checkpoint; any goroutine may apply it in between
//	Close                    closes the operators; a last checkpoint may follow
//	Release                  gives the memory of the stores back
//
// If an operator fails, it panics with an unexported type, and Process or another method of Task
// returns the error. So the functions in between need not return errors.
package engine
