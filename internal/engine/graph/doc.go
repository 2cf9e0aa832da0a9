// Package graph describes a built topology: its sub-topologies, nodes, stores and topics. Package
// topology writes a Graph once. Tasks, the cluster and the tools only read it, and none of them
// needs a running task for that.
//
// Walk and Flow answer what is upstream or downstream, along the Edges that the caller chooses.
//
// The package also owns the names of internal topics, and the rules for their numbers of
// partitions.
//
// Invariants:
//   - Every node has Traits, and every store a state.Layout. Readers go by these, not by names.
//   - Nodes have no cycles, but sub-topologies may. Sub.Nodes lists each node after its parents,
//     except the sink for the subscriptions of a foreign-key join.
//   - The index of an input or a store in its Sub identifies it in a task.
//   - A Graph does not change after Build. Resolve and For return copies.
package graph
