package bench

import "github.com/kolkstreams/kolk/integration/kafka"

// compilerThreads are the threads of a JVM's JIT compiler. The kernel keeps 15 characters of a name.
var compilerThreads = []string{"C1 CompilerThre", "C2 CompilerThre", "Sweeper thread"}

// JVMTime is the user and system time of JVMs, in seconds.
type JVMTime struct {
	Work      float64 // of all threads but the JIT compiler's
	Compiling float64
}

// JVMSeconds returns the CPU time of a JVM so far. The JVM needs maven.KeepCompilerThreads.
func JVMSeconds(pid int) JVMTime {
	total, threads := cpuSeconds(pid), threadSeconds(pid)
	var compiling float64
	for _, name := range compilerThreads {
		compiling += threads[name]
	}
	return JVMTime{Work: total - compiling, Compiling: compiling}
}

// BrokerSeconds returns the CPU time of a cluster's nodes so far. Compare products by Work. A young
// broker compiles after each change of its load, so Compiling depends on the order of the runs.
func BrokerSeconds(c *kafka.Cluster) JVMTime {
	var sum JVMTime
	for _, n := range c.Nodes() {
		spent := JVMSeconds(n.Pid())
		sum.Work += spent.Work
		sum.Compiling += spent.Compiling
	}
	return sum
}
