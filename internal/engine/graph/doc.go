// Package graph describes a built topology: its sub-topologies, nodes, stores and topics. Package
// topology writes a Graph once. Tasks, the cluster and the tools only read it, and none of them
// needs a running task for that.
//
// The package also owns the names of internal topics, and the rules for their numbers of
// partitions.
//
// Invariants:
//   - Sub.Nodes lists each node after its parents. Nodes have no cycles, but sub-topologies may.
//   - The index of an input or a store in its Sub identifies it in a task.
//   - A Graph does not change after Build. Resolve and For return copies.
package graph
