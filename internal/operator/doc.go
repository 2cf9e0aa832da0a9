// Package operator implements the operators of package topology at run time.
//
// Each operator is a function that its parent calls with a typed key and value, and that calls its
// children in the same way. The package does not use the types of package topology. So a key can be
// wrapped in window.Key as often as needed.
//
// A constructor such as Filter runs once per task, when the task is wired. Everything it allocates
// belongs to that task. The function it returns runs once per record and must not allocate. So
// closures for a store or a guard are built beforehand, and read the record from variables that
// they share with the operator. Sharing is safe because the graph has no cycles: no operator is
// called again while it runs.
//
// Operators call current.Record.SetNode before every call of a user's function, so that a panic is
// reported for the right node. If the node's policy lets the task continue after a failed record,
// the operator makes the call inside drops.Counters.Guard.
//
// # The packages of this layer
//
//	buffer  the stores of records that wait: for a partner, or in Suppress and Throttle
//	calls   runs the function of a LookUpAsync in the background
//	cost    benchmarks, and the tests that count allocations
//	rank    the members of distinct counts, rankings, minima and maxima
//	seen    the store of a deduplication
//
// The public packages topology and debezium belong to this layer too.
//
// # Generic code
//
// Operators are generic, so that keys and values pass without boxing. But Go compiles generic code
// into each package that uses it, again after every edit. The time follows the number of functions.
// Each instantiation costs:
//
//   - A generic function, or a method with a type parameter of its own: 1 function, and 1 for each
//     closure. They are compiled where it is called.
//   - A plain method of a generic type, also a promoted one: 2, and 4 with a value receiver. They
//     are compiled wherever the type is named, with all that the method reaches.
//   - A method of a generic interface: 2, wherever the interface is named.
//   - A generic type in a field of a plain struct: all its methods, wherever generic code names the
//     struct.
//
// So these rules hold here, and in the packages topology and store:
//
//   - A new operator is a function, or a method with a type parameter of its own
//     (topology/constraints.go).
//   - Generic types have few methods, and embed nothing that has methods. For example, topology's
//     typedNode embeds fields, a node without its methods.
//   - Names, faults, declarations, wiring and error texts are plain code. The plain methods of
//     Stream and Topic only convert to flow and topicSpec, which hold serdes and operators as any.
//   - An operator that only encodes and decodes is plain too: sources, sinks and delays. It reaches
//     the present key and value through the pointers of a [Port], and their serdes through a
//     [Codec]. Nothing is boxed.
//   - Stores are typed fronts on package rows, whose structs have no generic types in their fields
//     (internal/state/rows/tree.go).
//   - A small generic function with a closure gets the directive go:noinline. Otherwise each caller
//     and each wrapper compiles the closure again.
//   - No field or method signature of kolk.App or cli.Service, even an unexported one, leads to
//     instance.Instance or verbs.Env. Their atomic pointers and caches are generic types too.
//
// TestProgramsCompileFewFunctions in package lint bounds the number of functions for three
// small programs, and "make buildtime" measures the time. To see what has grown, run:
//
//	go tool nm -size $(go list -export -f '{{.Export}}' ./topology/testdata/lean)
//
// # How to add an operator
//
// An operator has its code in this package, and its method in package topology. The names below are
// those of that package, except for Change and Receive.
//
// A method of a generic type must not mention the same type with a wrapped type parameter. Suppose
// that Table[K, V] had a method that returned Stream[K, *V]. Go would have to instantiate
// Stream[K, *V], then Table[K, *V], then Stream[K, **V], and so on. The compiler rejects such a
// cycle, even if the type occurs only in the body of the method. There are three ways out:
//
//   - The type of the result is a type parameter of the method, and a function of the user makes
//     the value, as in Changes.
//   - A function does the wrapping instead of a method, as WindowKeyed does.
//   - A type of this package is wrapped, such as Change[V]. This works because those types
//     never mention a Stream or Table.
//
// The graph consists of nodes. The method of an operator adds a typedNode, and attaches a function
// to the parent's. For each task this function returns the operator's code: a Receive, which the
// parent calls with typed key and value. Types are erased in only two places: in the list of nodes,
// which Build checks, and in wiring.built, which has what is already built for a task.
package operator
